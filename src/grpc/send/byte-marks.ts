/** Callbacks that wait for a position in a stream of bytes. */
export class ByteMarks {
  readonly #marks: { readonly at: number; readonly callback: () => void }[] = [];

  /** `at` must not be lower than in the call before. */
  add(at: number, callback: () => void): void {
    this.#marks.push({ at, callback });
  }

  /** Calls back what waits for the first `bytes` bytes. */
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
