/** Measures how long requests take, by etcd's name for the request. Includes requests that members make themselves. */
import { CommandField } from "../../src/state-machine/command.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";
import { operationName } from "./apply-stats.ts";

const REQUEST_SECONDS = exponentialBounds(0.001, 2, 14);

const TYPES: ReadonlyMap<CommandField, string> = new Map(
  (Object.keys(CommandField) as (keyof typeof CommandField)[]).map((kind) => [
    CommandField[kind],
    operationName(kind),
  ]),
);

export interface RequestTimes {
  readonly type: string;
  /**
   * Answered, also with an error from applying it: as in etcd, an unknown lease does not count as a failure of the
   * request.
   */
  readonly succeeded: Histogram;
  /** Timed out, canceled, or rejected before it was proposed. */
  readonly failed: Histogram;
}

export class RequestStats {
  readonly #byType = new Map<string, RequestTimes>();

  /** Returns the same object for the same type, so that callers can keep it. */
  of(type: string): RequestTimes {
    let times = this.#byType.get(type);
    if (times === undefined) {
      const succeeded = new Histogram(REQUEST_SECONDS);
      times = { type, succeeded, failed: new Histogram(REQUEST_SECONDS) };
      this.#byType.set(type, times);
    }
    return times;
  }

  /** Requests that propose a command of this kind. */
  ofCommand(field: CommandField): RequestTimes {
    return this.of(TYPES.get(field) ?? "Unknown");
  }

  all(): Iterable<RequestTimes> {
    return this.#byType.values();
  }
}
