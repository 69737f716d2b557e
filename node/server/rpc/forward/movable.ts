/** What a handler implements so that its stream can move between members (`moving-stream.ts`). */
import type { StreamPosition } from "../../../../src/api/gen/peer.ts";
import type { StreamReceiver } from "../../../../src/grpc/service.ts";

/** A stream while this member serves it. */
export interface MovableStream extends StreamReceiver {
  /** Returns what another member needs to continue the stream. `onClose` follows, and nothing may be sent after it. */
  handOver(): StreamPosition;
  /** Whether a response is sent only in part, so that the stream has no position. */
  readonly isSendingPacked?: boolean;
  /** Whether the stream has yet to read this revision, or an earlier one, from the history. */
  lacks?(revision: number): boolean;
  /** Sends what the client needs to open the stream again. Returns false if the client might still lose its place. */
  prepareToResume(): boolean;
}
