/** Callbacks that wait for a position in a stream of bytes. */
export class ByteMarks {
  readonly #marks: { readonly at: number; readonly callback: () => void }[] = [];

  /** Adds a callback for the position `at`, which must not be lower than in the previous call. */
  add(at: number, callback: () => void): void {
    this.#marks.push({ at, callback });
  }

  /** Runs and removes the callbacks for all positions up to `bytes`. */
  reach(bytes: number): void {
    const marks = this.#marks;
    for (let next = marks[0]; next !== undefined && next.at <= bytes; next = marks[0]) {
      marks.shift();
      next.callback();
    }
  }

  clear(): void {
    this.#marks.length = 0;
  }
}
