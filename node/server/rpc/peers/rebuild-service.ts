/**
 * Sends a snapshot to a peer that is rebuilding itself, which means replacing its damaged data. The peer opens the stream,
 * because it does not take part in Raft meanwhile. Its first message is the request, and its later messages are replies to the
 * snapshot.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { decodeRebuildRequest, snapshotHeader } from "../../../../src/api/gen/peer.ts";
import type { RebuildRequest } from "../../../../src/api/gen/peer.ts";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { OUTVOTED } from "../../../../src/api/boot.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { SealedView } from "../../../../src/backend/buffer.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../../src/grpc/service.ts";
import type { Index, MemberId } from "../../../../src/raft/types.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import { makeHandshake } from "../../../replica/peer/handshake.ts";
import { SNAPSHOT_FORMAT } from "../../../replica/peer/snapshot-format.ts";
import { INSTALL_SECONDS_MAX, SnapshotSender } from "../../../replica/peer/snapshot-sender.ts";
import type { PeerContext } from "../context.ts";
import { assertSameHistory } from "./refuse-peer.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** Time limit for applying the entries that the snapshot must contain. */
const APPLY_MS_MAX = 20_000;
const POLL_MS = 20;
/** The most snapshots that are sent at a time. Each keeps a view of the store open, which shows the store as of one log entry. */
const STREAMS_MAX = 2;

/** The number of snapshots that this member is sending. All its rebuild streams share one such counter. */
export interface RebuildLoad {
  streams: number;
}

export class RebuildStream implements StreamReceiver {
  readonly #context: PeerContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  readonly #load: RebuildLoad;
  #sender: SnapshotSender | null = null;
  #hasReceivedRequest = false;
  #isClosed = false;

  constructor(context: PeerContext, call: StreamCall, load: RebuildLoad) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
    this.#load = load;
  }

  onMessage(message: Uint8Array): void {
    const request = decodeRebuildRequest(message);
    if (!this.#hasReceivedRequest) {
      this.#hasReceivedRequest = true;
      void this.#serve(request).catch((error: unknown) => {
        failWith(this.#call, error);
        // This member is damaged, too. Rethrow, so that the process handles the damage.
        if (QuorateError.from(error).code === "corruption") throw error;
      });
    } else if (request.reply !== null) {
      this.#sender?.onReply(request.reply);
    }
  }

  onHalfClose(): void {
    this.onClose();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#sender?.fail(new Error("the peer ended the stream"));
  }

  async #serve(request: RebuildRequest): Promise<void> {
    const { logger } = this.#replica;
    const { handshake } = request;
    if (handshake === null) {
      throw new QuorateError("invalidArgument", "a rebuild request begins with a handshake");
    }
    assertSameHistory(this.#context, handshake);
    if (this.#context.fence.isRaised) throw outvotedError();
    if (this.#load.streams >= STREAMS_MAX) {
      throw new QuorateError(
        "resourceExhausted",
        "this member already sends snapshots to other members",
      );
    }
    const peer = handshake.from as MemberId;
    this.#load.streams++;
    try {
      const sealed = await this.#openViewFor(request);
      try {
        logger.info(
          { peer, index: sealed.appliedIndex },
          "sending a snapshot to a peer that is being rebuilt",
        );
        const send = (givenUp: AbortSignal): Promise<number> => this.#send(peer, sealed, givenUp);
        // The peer reads all keys of its new store before it returns.
        const startMs = INSTALL_SECONDS_MAX * 1000;
        const size = await this.#context.catchUps.during(peer, sealed.appliedIndex, send, startMs);
        this.#replica.loop.onSnapshotEnded(peer, sealed.appliedIndex as Index);
        logger.info(
          { peer, index: sealed.appliedIndex, size },
          "sent a snapshot to a peer that is being rebuilt",
        );
      } finally {
        await sealed.view.close();
      }
    } finally {
      this.#load.streams--;
    }
    this.#call.end(Status.ok, "");
  }

  /**
   * Waits until this member has applied the entries that the peer needs, and opens a view of the store. `least` is the index of
   * an entry that the snapshot must include. If the peer has lost its log too, only the leader may send the snapshot.
   */
  async #openViewFor({ fence: isLogLost, least }: RebuildRequest): Promise<SealedView> {
    const context = this.#context;
    let neededIndex = least;
    if (isLogLost) {
      if (!context.replica.isLeader()) {
        throw new QuorateError(API_ERRORS.notLeader.code, API_ERRORS.notLeader.text);
      }
      // The peer has lost its log. Once a quorum without the peer has confirmed this leader, the leader's log has every entry
      // that the peer had acknowledged (integrity-2 in node/replica/integrity/DESIGN.md).
      await linearize(context.replica);
      neededIndex = Math.max(least, context.replica.raftStatus().lastIndex);
    }
    const deadline = performance.now() + APPLY_MS_MAX;
    while (context.replica.loop.applied < neededIndex) {
      if (this.#isClosed || performance.now() > deadline) {
        throw new QuorateError("unavailable", `entry ${neededIndex} is not applied here yet`);
      }
      await sleep(POLL_MS);
    }
    return await context.replica.machine.buffer.sealedView();
  }

  /** Sends the view as a snapshot, and resolves with its size. */
  async #send(peer: MemberId, sealed: SealedView, givenUp: AbortSignal): Promise<number> {
    const call = this.#call;
    const header = snapshotHeader({
      handshake: makeHandshake(this.#replica.identity, peer),
      term: sealed.term,
      mark: { index: sealed.appliedIndex, term: sealed.term, membership: null },
      format: SNAPSHOT_FORMAT,
      size: this.#replica.machine.buffer.liveBytes,
      streamId: randomBytes(8).readBigUInt64BE(),
    });
    if (this.#isClosed) throw new Error("the peer ended the stream");
    const { fence } = this.#context;
    if (fence.isRaised) throw outvotedError();
    const sender = new SnapshotSender(header);
    this.#sender = sender;
    const noRoom = new QuorateError("resourceExhausted", "the sender's disk has no room");
    givenUp.addEventListener("abort", () => sender.fail(noRoom), { once: true });
    sender.attach((chunk) => call.send({ parts: [chunk] }));
    const onFence = (): void => sender.fail(outvotedError());
    fence.watchers.add(onFence);
    return await sender.run(sealed.view).finally(() => fence.watchers.delete(onFence));
  }
}

function outvotedError(): QuorateError {
  return new QuorateError("unavailable", OUTVOTED);
}
