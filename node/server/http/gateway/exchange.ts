import type { HttpStream, OnTurnedAway } from "../../../../src/grpc/service.ts";
import type { Accounts } from "../../../base/config/memory.ts";
import type { Caller, LocalCalls } from "../../rpc/local-call.ts";

export interface GatewayOptions {
  readonly local: LocalCalls;
  readonly onTurnedAway: OnTurnedAway;
  /** The size limit of one encoded message. */
  readonly messageBytesMax: number;
  readonly memory: Accounts;
}

/** One request to the gateway, with what is needed to answer it. */
export interface Exchange {
  readonly options: GatewayOptions;
  readonly caller: Caller;
  readonly stream: HttpStream;
  /** The header Content-Length, or null if the body's size is unknown. */
  readonly bodyBytes: number | null;
  /** The CORS headers, which are added to each response. */
  readonly headers: Readonly<Record<string, string>>;
  /** Null if there is no deadline. */
  readonly timeoutMs: number | null;
}

/** Reports a request whose body cannot be passed to the method at `path`. The error's text is left out, as it may quote a key. */
export function reportUnreadable({ options, caller }: Exchange, path: string): void {
  options.onTurnedAway({ ...caller, path }, "its JSON is invalid, not in base64, or too large");
}
