/** Tracks the open streams that must check their user's permissions again when users, roles, or permissions change. */

export interface RecheckedStream {
  /** Checks the user's permissions again, and ends whatever the user is no longer allowed to read. */
  recheck(): void;
}

export class OpenStreams {
  readonly #open = new Set<RecheckedStream>();

  add(stream: RecheckedStream): void {
    this.#open.add(stream);
  }

  delete(stream: RecheckedStream): void {
    this.#open.delete(stream);
  }

  /** Rechecks every open stream. Called right after a change of permissions is applied, before any later log entry is applied. */
  recheck(): void {
    for (const stream of Array.from(this.#open)) stream.recheck();
  }
}
