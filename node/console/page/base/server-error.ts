import { DENIED_PAUSE_MS } from "../../api.ts";

const RETRY_MS = 3_000;

/** A request to the console's server has failed. */
export class ServerError extends Error {
  /** 0 if the server has not answered. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }

  /** Whether the error is temporary, so that the same request may soon succeed. */
  get isTemporary(): boolean {
    return this.status === 0 || this.status >= 500;
  }

  /** Returns the pause before the request is sent again, given its usual pause. */
  pauseMs(everyMs: number | undefined): number | undefined {
    if (this.status === 403) return DENIED_PAUSE_MS;
    return this.isTemporary ? RETRY_MS : everyMs;
  }
}
