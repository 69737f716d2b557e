import type { Episode, EventRecord, NewEvent } from "./event-record.ts";

/** A change in one of these fields begins a new episode. */
const SUBJECT_FIELDS = ["cause", "address", "user"] as const;

/**
 * Records a lasting state, such as a full disk, in the member's events, which `quorate ctl doctor` reads. The state becomes an
 * episode. The episode ends when the caller calls `end`, or when the cause or the client changes.
 */
export class Condition {
  readonly #record: EventRecord;
  /** The fields of the current episode; null while the state does not hold. */
  #fields: NewEvent | null = null;
  #isPaused = false;

  constructor(record: EventRecord) {
    this.#record = record;
  }

  /**
   * Notes that the state holds now, and returns its episode. `lastedMs` is how long the state had lasted when it was first
   * noticed.
   */
  holds(fields: NewEvent, lastedMs: number = 0): Episode {
    const previous = this.#fields;
    if (previous !== null && SUBJECT_FIELDS.some((name) => previous[name] !== fields[name]))
      this.#record.end(previous);
    this.#fields = fields;
    this.#isPaused = false;
    return this.#record.episode(fields, previous === null ? lastedMs : 0);
  }

  /** Extends the episode to the present, where it ends unless `holds` is called again before `end`. */
  pause(): void {
    if (this.#fields !== null && !this.#isPaused) this.#record.episode(this.#fields);
    this.#isPaused = true;
  }

  end(): void {
    if (this.#fields === null) return;
    this.pause();
    this.#record.end(this.#fields);
    this.#fields = null;
  }
}
