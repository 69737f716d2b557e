/** Fetches a snapshot from a peer, to rebuild a damaged member. The snapshot goes into a new store beside the one in use. */
import type { Client, ClientDuplexStream } from "@grpc/grpc-js";
import { encodeRebuildRequest, rebuildRequest } from "../../../src/api/gen/peer.ts";
import type { RebuildRequest, SnapshotHeader } from "../../../src/api/gen/peer.ts";
import { Peer } from "../../../src/api/gen/methods.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import { openStore } from "../../../src/backend/open-store.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import { discardStore } from "../storage/discard-store.ts";
import { refusalForRoom } from "../storage/snapshot-room.ts";
import { requestFor } from "../peer/dialer.ts";
import { grpcJs } from "../peer/grpc-js.ts";
import { makeHandshake, refusalOf } from "../peer/handshake.ts";
import { SnapshotReceiver, type SnapshotTarget } from "../peer/snapshot-receiver.ts";

export interface SnapshotRequest {
  readonly from: MemberId;
  /** If this member's log is lost, the snapshot must contain everything that this member may have acknowledged. */
  readonly isLogLost: boolean;
  /** The snapshot must reach at least this log index, because this member's log begins right after it. */
  readonly least: number;
}

export interface FetchParts {
  readonly identity: Identity;
  readonly dataDir: DataDir;
  readonly logger: Logger;
  readonly copy: CopyProgress;
}

/**
 * Resolves with the directory of a store that holds the snapshot, durable and closed. The caller checks its content. If
 * the peer refuses, fails, hangs or sends damaged data, this rejects, and the directory is deleted.
 */
export async function fetchSnapshot(
  parts: FetchParts,
  client: Client,
  request: SnapshotRequest,
): Promise<string> {
  const target = new FetchTarget(parts, request);
  const stream: ClientDuplexStream<Buffer, Buffer> = client.makeBidiStreamRequest(
    Peer.rebuild.path,
    (bytes: Buffer) => bytes,
    (bytes: Buffer) => bytes,
    new (grpcJs().Metadata)(),
  );
  // This member has opened the call, so the snapshot arrives in its responses, and the receiver's replies go out as requests.
  const send = (fields: Partial<RebuildRequest>): void =>
    void stream.write(requestFor(client, encodeRebuildRequest(rebuildRequest(fields))));
  const receiver = new SnapshotReceiver(
    {
      reply: (reply) => {
        send({ reply });
        if (reply.refusal !== "") target.fail(new QuorateError("unavailable", reply.refusal));
      },
      end: () => stream.end(),
    },
    target,
    parts.logger,
  );
  // When the stream ends, handle what has arrived before failing. It may be the whole snapshot, and a slow disk may take longer
  // to write it than the peer waits.
  const onEnd = (error: Error): void => void receiver.settled().then(() => target.fail(error));
  stream.on("data", (bytes: Buffer) => receiver.onMessage(bytes));
  stream.on("error", onEnd);
  stream.on("close", () => onEnd(new Error("the peer ended the stream")));
  const handshake = makeHandshake(parts.identity, request.from);
  const { isLogLost: fence, least } = request;
  send({ handshake, fence, least });
  try {
    return await target.done.promise;
  } catch (error) {
    receiver.abort(QuorateError.from(error).message);
    stream.cancel();
    await receiver.settled();
    throw error;
  }
}

/** Provides the store into which the `SnapshotReceiver` writes. `done` resolves with its directory once it is complete. */
class FetchTarget implements SnapshotTarget {
  readonly done: PromiseWithResolvers<string> = Promise.withResolvers<string>();
  readonly copy: CopyProgress;
  readonly #parts: FetchParts;
  readonly #request: SnapshotRequest;

  constructor(parts: FetchParts, request: SnapshotRequest) {
    this.copy = parts.copy;
    this.#parts = parts;
    this.#request = request;
    // The promise may be rejected before anything awaits it, which must not count as an unhandled rejection.
    this.done.promise.catch(() => {});
  }

  fail(error: Error): void {
    this.done.reject(error);
  }

  refusal(header: SnapshotHeader): string {
    const { handshake, mark: position } = header;
    if (handshake === null || position === null) return "the snapshot header is incomplete";
    // The list of removed members is in the damaged store, so no peer counts as removed.
    const isRemoved = (): boolean => false;
    const refused = refusalOf(this.#parts.identity, handshake, isRemoved);
    if (refused !== "") return refused;
    return position.index < this.#request.least
      ? "the snapshot ends before this member's log starts"
      : refusalForRoom(this.#parts.dataDir, header.size);
  }

  async open(): Promise<{ readonly backend: Backend; readonly path: string }> {
    const path = this.#parts.dataDir.createIncomingStore();
    return { path, backend: await openStore(path, { isDraft: true }) };
  }

  async complete(_header: SnapshotHeader, path: string, backend: Backend): Promise<void> {
    await backend.close();
    this.done.resolve(path);
  }

  async abandon(path: string, backend: Backend): Promise<void> {
    await backend.close();
    await discardStore(path);
  }
}
