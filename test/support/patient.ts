/** Timeouts for a `Client` in a test that is not about timeouts. The defaults are too short for a busy machine. */
export const PATIENT = { timeoutMs: 120_000, attemptTimeoutMs: 60_000 };
