import type { Episode, EventRecord, NewEvent } from "./event-record.ts";

/** A change in one of these fields begins a new episode. */
const SUBJECT = ["cause", "address", "user"] as const;

/**
 * Records a state whose end is known, such as a full disk, as an episode: one event with a duration. The episode ends when the
 * state ends, or when the cause or the client changes.
 */
export class Condition {
  readonly #record: EventRecord;
  #fields: NewEvent | null = null;

  constructor(record: EventRecord) {
    this.#record = record;
  }

  /**
   * Notes that the state holds now, and returns its episode. `sinceMs` is how long the state had lasted when it was first
   * noticed.
   */
  holds(fields: NewEvent, sinceMs: number = 0): Episode {
    const before = this.#fields;
    if (before !== null && SUBJECT.some((name) => before[name] !== fields[name]))
      this.#record.end(before);
    this.#fields = fields;
    return this.#record.episode(fields, before === null ? sinceMs : 0);
  }

  end(): void {
    if (this.#fields === null) return;
    // Extend the episode to the present before ending it.
    this.#record.episode(this.#fields);
    this.#record.end(this.#fields);
    this.#fields = null;
  }
}
