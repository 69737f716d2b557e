/**
 * Decides which stream may send a snapshot to this member. The member receives one snapshot at a time, and prefers the newest
 * leader, because an earlier leader may hang with its stream open. If a stream breaks, the transfer waits for its sender to
 * resume it.
 */
import {
  decodeSnapshotChunk,
  encodeSnapshotReply,
  snapshotReply,
} from "../../../src/api/gen/peer.ts";
import type { SnapshotHeader } from "../../../src/api/gen/peer.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../src/grpc/service.ts";
import { withChecksum } from "./checksum.ts";
import {
  type SnapshotAnswers,
  SnapshotReceiver,
  type SnapshotTarget,
} from "./snapshot-receiver.ts";

interface Transfer {
  readonly header: SnapshotHeader;
  readonly receiver: SnapshotReceiver;
  /** The stream that carries the transfer now. */
  call: StreamCall;
}

export class SnapshotInbox {
  readonly #target: SnapshotTarget;
  readonly #logger: Logger;
  /** The newest transfer, which may have ended. */
  #transfer: Transfer | null = null;

  constructor(target: SnapshotTarget, logger: Logger) {
    this.#target = target;
    this.#logger = logger;
  }

  /** Takes a stream that a peer has opened. Its first message has the header. */
  open(call: StreamCall): StreamReceiver {
    let isFirst = true;
    return {
      onMessage: (message) => {
        if (isFirst) this.#onHeader(call, message);
        else if (this.#transfer?.call === call) this.#transfer.receiver.onMessage(message);
        isFirst = false;
      },
      onHalfClose: () => {},
      onClose: () => {},
    };
  }

  close(): void {
    this.#transfer?.receiver.abort("the member is stopping");
  }

  #onHeader(call: StreamCall, message: Uint8Array): void {
    try {
      const { header } = decodeSnapshotChunk(copyBytes(message));
      if (header === null) throw new Error("the snapshot does not begin with a header");
      const refusal = this.#target.refusal(header);
      if (refusal !== "") throw new Error(refusal);
      if (header.resumes) this.#resume(call, header);
      else this.#begin(call, header).onMessage(message);
    } catch (error) {
      const reason = QuorateError.from(error).message;
      this.#logger.warn({ reason }, "rejected snapshot from peer");
      call.send(withChecksum(encodeSnapshotReply(snapshotReply({ refusal: reason }))));
      call.end(Status.ok, "");
    }
  }

  /**
   * Begins a transfer. If an earlier one has not ended yet, there are three cases:
   *
   * - All of its data has arrived: it stays, and the new one is rejected.
   * - It has a later term: it stays too.
   * - Otherwise the new one replaces it. That includes the same term, because a leader sends one snapshot at a time to a peer,
   *   and so has given up the first.
   */
  #begin(call: StreamCall, header: SnapshotHeader): SnapshotReceiver {
    const before = this.#transfer;
    if (before !== null && !before.receiver.hasEnded) {
      if (before.receiver.isComplete || header.term < before.header.term)
        throw new Error("another snapshot is being received");
      before.receiver.abort("a newer snapshot replaces it");
    }
    // Both transfers use the same directory, so the new receiver writes nothing until the earlier one has deleted its store.
    const earlierCleanup = before?.receiver.settled();
    const receiver = new SnapshotReceiver(
      answersOf(call),
      this.#target,
      this.#logger,
      earlierCleanup,
    );
    this.#transfer = { header, receiver, call };
    return receiver;
  }

  /** Continues the current transfer on a new stream. Throws if the header names another transfer, or one that has ended. */
  #resume(call: StreamCall, { streamId, term }: SnapshotHeader): void {
    const transfer = this.#transfer;
    const isSame = transfer?.header.streamId === streamId && transfer.header.term === term;
    if (!isSame || transfer.receiver.hasEnded)
      throw new Error("the beginning of the snapshot is no longer here");
    transfer.call = call;
    transfer.receiver.resume(answersOf(call));
  }
}

function answersOf(call: StreamCall): SnapshotAnswers {
  return {
    reply: (reply) => call.send(withChecksum(encodeSnapshotReply({ ...reply, resumable: true }))),
    end: () => call.end(Status.ok, ""),
  };
}
