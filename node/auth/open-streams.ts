/** Tracks the open streams that must check their user's permissions again when users, roles, or permissions change. */

export interface RecheckedStream {
  /** Ends what the user is no longer allowed to read. */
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

  /** Called in the turn that applies the change, before any later entry is applied. */
  recheck(): void {
    for (const stream of Array.from(this.#open)) stream.recheck();
  }
}
