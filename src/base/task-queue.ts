/** Runs asynchronous tasks one after the other. A task that fails does not affect the next. */
export class TaskQueue {
  #last: Promise<unknown> = Promise.resolve();

  async run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => {});
    return await result;
  }
}
