/** What the clients of the search need from a transport. */
import type { AnyMethod } from "../../../src/api/method.ts";

/** The gRPC status of a call. A reset or a lost connection has the code that gRPC's clients give it. */
export interface Ending {
  readonly code: number;
  readonly text: string;
}

export const OK: Ending = { code: 0, text: "" };
/** The ending of a call that its own client has canceled. */
export const LEFT: Ending = { code: 1, text: "canceled by its client" };

export type Halt =
  /** The client neither reads nor writes, like a stopped process. */
  | "process"
  /** The connections work, but the application takes no responses. */
  | "reading"
  /** Each new request stops halfway. */
  | "sending";

export interface Exchange {
  readonly ended: Promise<Ending>;
  send(request: object, isLast: boolean): void;
  /** Directly after `send`, the cancellation arrives together with the request. */
  cancel(): void;
  /** How far the call has come. */
  describe(): string;
}

/** One client's way to one member. */
export interface Line {
  readonly isLost: boolean;
  open(method: AnyMethod, onResponse: (response: object) => void): Exchange;
  /** Null ends the halt. */
  halt(halt: Halt | null): void;
  /** Makes a slow link fast. */
  speedUp(): void;
  /** Cancels all open calls, and keeps the connection. */
  cancelAll(): void;
  close(): void;
}

/** The bytes per second of one connection. */
export interface Speeds {
  readonly sending: number;
  readonly reading: number;
}

export const FAST: Speeds = { sending: Infinity, reading: Infinity };

export interface Route {
  /** The client's own loopback address. */
  readonly host: string;
  readonly port: number;
  readonly speeds: Speeds;
}
