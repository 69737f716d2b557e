/** How clients reach the members of a cluster, simulated or real. */
import type { MethodSpec } from "../../../src/api/method.ts";

/** One member, as its clients know it. */
export interface Endpoint {
  readonly name: string;
  readonly address: string;
  readonly port: number;
}

/** What came of a request: the response, or the error's code, which is `late` after the timeout. */
export type Answer<Response> =
  | { readonly kind: "ok"; readonly response: Response }
  | { readonly kind: "error"; readonly code: string; readonly text: string };

export interface StreamEvents<Response> {
  readonly onMessage: (response: Response) => void;
  readonly onEnd: () => void;
}

export interface Client {
  /** Milliseconds of one clock for all clients. */
  now(): number;
  sleep(ms: number): Promise<void>;
  call<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Answer<Response>>;
  /** Opens a stream and sends its first message. */
  stream<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    first: Request,
    events: StreamEvents<Response>,
  ): { cancel(): void };
}
