/**
 * Measures how long requests take, for the metric etcd_server_request_duration_seconds. A request's type is etcd's name for it.
 * Requests that members make themselves are included.
 */
import { CommandField } from "../../../src/state-machine/command.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";
import { operationName } from "./apply-stats.ts";

const BUCKET_BOUNDS_SECONDS = exponentialBounds(0.001, 2, 14);

const TYPE_BY_COMMAND: ReadonlyMap<CommandField, string> = new Map(
  (Object.keys(CommandField) as (keyof typeof CommandField)[]).map((kind) => [
    CommandField[kind],
    operationName(kind),
  ]),
);

export interface RequestTimes {
  readonly type: string;
  /**
   * Requests that were answered. As in etcd, this includes those whose answer is an error from applying them, such as an unknown
   * lease.
   */
  readonly succeeded: Histogram;
  /** Requests that timed out, were canceled, or were rejected before they were proposed. */
  readonly failed: Histogram;
}

export class RequestStats {
  readonly #byType = new Map<string, RequestTimes>();

  /** Returns the same object for the same type, so that callers can keep it. */
  of(type: string): RequestTimes {
    let times = this.#byType.get(type);
    if (times === undefined) {
      const succeeded = new Histogram(BUCKET_BOUNDS_SECONDS);
      times = { type, succeeded, failed: new Histogram(BUCKET_BOUNDS_SECONDS) };
      this.#byType.set(type, times);
    }
    return times;
  }

  /** Returns the histograms of the requests that propose a command of this kind. */
  ofCommand(field: CommandField): RequestTimes {
    return this.of(TYPE_BY_COMMAND.get(field) ?? "Unknown");
  }

  all(): Iterable<RequestTimes> {
    return this.#byType.values();
  }
}
