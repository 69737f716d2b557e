import type { Episode, EventRecord, NewEvent } from "./event-record.ts";

const SUBJECT = ["cause", "address", "user"] as const;

/** A state whose end is known, such as a full disk. Its episode ends with it, or when its cause or its client changes. */
export class Condition {
  readonly #record: EventRecord;
  #fields: NewEvent | null = null;

  constructor(record: EventRecord) {
    this.#record = record;
  }

  /** `sinceMs`: for how long the state has lasted. */
  holds(fields: NewEvent, sinceMs: number = 0): Episode {
    const before = this.#fields;
    if (before !== null && SUBJECT.some((name) => before[name] !== fields[name]))
      this.#record.end(before);
    this.#fields = fields;
    return this.#record.episode(fields, before === null ? sinceMs : 0);
  }

  end(): void {
    if (this.#fields === null) return;
    this.#record.episode(this.#fields);
    this.#record.end(this.#fields);
    this.#fields = null;
  }
}
