/** Carries the leader's snapshot to a peer, on a connection of its own, so that the snapshot delays no other message. */
import type { Socket } from "node:net";
import { Peer } from "../../../src/api/gen/methods.ts";
import { decodeSnapshotReply, type SnapshotHeader } from "../../../src/api/gen/peer.ts";
import { DecodeError } from "../../../src/api/reader.ts";
import type { BackendView } from "../../../src/backend/backend.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { ClientStream } from "../../../src/grpc/client-stream.ts";
import { checked } from "./checksum.ts";
import { type PeerConnector, targetOf } from "./dialer.ts";
import { INSTALL_SECONDS_MAX, SnapshotSender } from "./snapshot-sender.ts";

const RESUME_AFTER_MS = 200;
const PING_EVERY_MS = 2_000;
/** A connection is replaced after this many PINGs without an answer. One may wait behind 4 MiB, which take 8 s at 500 kB/s. */
const SILENT_PINGS_MAX = 8;

export interface SnapshotRoute {
  /** Called for each connection, since the peer may have moved. */
  readonly url: () => string;
  readonly connect: PeerConnector;
}

/**
 * Sends `view`, and leaves it open. Resolves with the bytes sent, once the peer has them on disk. If a connection breaks, the
 * transfer continues on another one.
 */
export async function sendSnapshot(
  route: SnapshotRoute,
  header: SnapshotHeader,
  view: BackendView,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  const sender = new SnapshotSender(header, INSTALL_SECONDS_MAX);
  let retry: NodeJS.Timeout | undefined;
  const onEnd = (reason: string): void => {
    if (sender.onBroken(new Error(reason))) retry = setTimeout(reopen, RESUME_AFTER_MS);
  };
  const reopen = (): void => {
    try {
      stream = openStream(route, sender, onEnd);
      silentPings = 0;
    } catch (error) {
      sender.fail(QuorateError.from(error));
    }
  };
  let stream = openStream(route, sender, onEnd);
  // Counting PINGs instead of time keeps a pause of this process from looking like the peer's silence.
  let [silentPings, pingedAtMs] = [0, 0];
  const pings = setInterval(() => {
    silentPings = stream.lastReceivedAtMs < pingedAtMs ? silentPings + 1 : 0;
    pingedAtMs = performance.now();
    if (silentPings < SILENT_PINGS_MAX) stream.ping();
    else stream.fail("the peer does not answer");
  }, PING_EVERY_MS).unref();
  const onAbort = (): void => sender.fail(new Error("the transfer was canceled"));
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await sender.run(view);
  } finally {
    signal.removeEventListener("abort", onAbort);
    clearInterval(pings);
    clearTimeout(retry);
    stream.close();
  }
}

function openStream(
  route: SnapshotRoute,
  sender: SnapshotSender,
  onEnd: (reason: string) => void,
): ClientStream {
  const url = route.url();
  const onMessage = (message: Uint8Array): void => {
    try {
      sender.onReply(decodeSnapshotReply(checked(message)));
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      stream.fail(error.message);
    }
  };
  const stream = new ClientStream(targetOf(url, Peer.snapshot.path), { onMessage, onEnd });
  route.connect([url]).then(
    (socket: Socket) => stream.attach(socket),
    (error: Error) => stream.fail(error.message),
  );
  sender.attach((chunk) => {
    stream.sendParts([chunk]);
    stream.flush();
  });
  return stream;
}
