/**
 * Interfaces to time, randomness and logging. `node/base/runtime` implements them for production, `test/model/simulation` with
 * a seed.
 */

/** Monotonic time. */
export interface Clock {
  /** Milliseconds since an arbitrary start, never going back; fractions allowed. */
  now(): number;
}

/** A source of randomness. */
export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
  /** Uniform integer in [from, end). */
  between(from: number, end: number): number;
}

/** Structured logging. Fields must be plain data, and must not contain values of keys or passwords. */
export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
};
