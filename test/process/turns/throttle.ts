/** One direction of a slow link. */

/** A throttle that has been idle, or whose timer came late, makes up for at most this much time. */
const BURST_MS = 100;
const STEPS_PER_SECOND = 20;

export class Throttle {
  #bytesPerSecond: number;
  readonly #onOpen: () => void;
  #dueMs = 0;
  #timer: NodeJS.Timeout | null = null;

  /** `onOpen` is called whenever a wait has ended. */
  constructor(bytesPerSecond: number, onOpen: () => void) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#onOpen = onOpen;
  }

  get isOpen(): boolean {
    return this.#timer === null;
  }

  /** The most that a sender should pass at once, so that its bytes flow steadily. */
  get stepBytes(): number {
    return Math.ceil(this.#bytesPerSecond / STEPS_PER_SECOND);
  }

  /** Closes the throttle for as long as the link needs for `bytes`. */
  pass(bytes: number): void {
    if (this.#bytesPerSecond === Infinity) return;
    const nowMs = performance.now();
    this.#dueMs = Math.max(this.#dueMs, nowMs - BURST_MS) + (1000 * bytes) / this.#bytesPerSecond;
    if (this.#dueMs > nowMs) this.#timer ??= setTimeout(() => this.#open(), this.#dueMs - nowMs);
  }

  /** Makes the link fast from now on. */
  lift(): void {
    this.#bytesPerSecond = Infinity;
    if (!this.isOpen) this.#open();
  }

  #open(): void {
    clearTimeout(this.#timer ?? undefined);
    this.#timer = null;
    this.#onOpen();
  }
}
