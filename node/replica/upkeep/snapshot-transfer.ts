/**
 * Sends snapshots to peers, and receives theirs.
 *
 * For an incoming snapshot, the receiver (node/replica/peer/snapshot-receiver.ts) calls `refusal`, `open`, and `complete`, or
 * `abandon` after a failure. `complete` offers the snapshot to Raft. If Raft accepts it, the member calls `take` and installs it.
 */
import { randomBytes } from "node:crypto";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { snapshotHeader, type SnapshotHeader } from "../../../src/api/gen/peer.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import { openStore } from "../../../src/backend/open-store.ts";
import { type Backoff, backoffMs } from "../../../src/base/backoff.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { SnapshotMessage } from "../../../src/raft/message.ts";
import type {
  Index,
  MemberId,
  Membership,
  SnapshotPosition,
  Term,
} from "../../../src/raft/types.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Fence } from "../integrity/fence.ts";
import { discardStore, doubtStore, markOutvoted } from "../storage/discard-store.ts";
import { refusalForRoom, roomForSnapshot } from "../storage/snapshot-room.ts";
import type { DiskIdentity } from "../disk-identity/disk-identity.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import type { PeerConnector } from "../peer/dialer.ts";
import { makeHandshake, refusalOf } from "../peer/handshake.ts";
import { SNAPSHOT_FORMAT } from "../peer/snapshot-format.ts";
import { SnapshotInbox } from "../peer/snapshot-inbox.ts";
import type { SnapshotTarget } from "../peer/snapshot-receiver.ts";
import { sendSnapshot } from "../peer/send-snapshot.ts";
import type { OnTransferEnd, TransferOutcome } from "../../base/stats/transfer-stats.ts";
import type { CatchUps } from "../consensus/catch-ups.ts";

const POLL_INSTALL_MS = 10;
/**
 * The pause after a failed transfer. One that was given up for lack of room gets the longest, in which the log and the store
 * return their space.
 */
const RETRY: Backoff = { firstMs: 100, longestMs: 10_000 };
const SENDER_NOT_ACCEPTED = "this member does not follow the sender";

export interface SnapshotTransferContext {
  readonly replica: Replica;
  readonly fence: Pick<Fence, "isRaised" | "finding">;
  readonly retention: { flushApplied(): Promise<void> };
  readonly catchUps: CatchUps;
  readonly diskIdentity: Pick<DiskIdentity, "accepts" | "isApart">;
  openMachine(backend: Backend): Promise<StateMachine>;
}

/** A received snapshot, opened and ready to replace the store. */
export interface Candidate {
  readonly path: string;
  readonly machine: StateMachine;
}

interface Sending {
  readonly term: Term;
  readonly abort: AbortController;
}

export class SnapshotTransfer implements SnapshotTarget {
  readonly inbox: SnapshotInbox;
  readonly #context: SnapshotTransferContext;
  readonly #replica: Replica;
  readonly #connect: PeerConnector;
  readonly #sending = new Map<MemberId, Sending>();
  /** How many transfers to each peer have failed in a row. */
  readonly #failures = new Map<MemberId, number>();
  /** Updates the statistics when the incoming snapshot ends. Null while no snapshot is being received. */
  #onReceiveEnd: OnTransferEnd | null = null;
  /** The snapshot that was offered to Raft, until it is installed or discarded. */
  #candidate: Candidate | null = null;
  #isClosed = false;

  constructor(context: SnapshotTransferContext, connect: PeerConnector) {
    this.#context = context;
    this.#replica = context.replica;
    this.#connect = connect;
    this.inbox = new SnapshotInbox(this, context.replica.logger);
  }

  get copy(): CopyProgress {
    return this.#replica.stats.copy;
  }

  /** Streams a snapshot to a peer that needs entries which the log no longer has. */
  send(message: SnapshotMessage): void {
    const { fence } = this.#context;
    const { loop } = this.#replica;
    // The peer has to wait for another leader. Raft is still sending its messages, so it learns of the failure afterward.
    if (fence.isRaised) return void setImmediate(() => loop.onSnapshotEnded(message.to));
    const inProgress = this.#sending.get(message.to);
    if (inProgress !== undefined) {
      // The peer would drop a snapshot of an earlier term, so that transfer is aborted. Raft asks again once it has failed.
      if (inProgress.term < message.term) inProgress.abort.abort();
      return;
    }
    const sending = { term: message.term, abort: new AbortController() };
    this.#sending.set(message.to, sending);
    void this.#send(message, sending.abort.signal).finally(() => this.#sending.delete(message.to));
  }

  close(): void {
    this.#isClosed = true;
    this.inbox.close();
    this.abortSending();
  }

  abortSending(): void {
    for (const { abort } of this.#sending.values()) abort.abort();
  }

  /** Makes the snapshot that was received for `position` the store on disk, and returns it. The caller owns it from then on. */
  take(position: SnapshotPosition): Candidate {
    const candidate = this.#candidate;
    if (candidate === null || candidate.machine.appliedIndex !== position.index) {
      throw new QuorateError(
        "internal",
        "no snapshot was received for the entry that Raft installs",
      );
    }
    this.#candidate = null;
    const { path, machine } = candidate;
    this.#replica.dataDir.useStore(path);
    this.#replica.origin.onReplaced({ path, revision: machine.store.revision });
    return candidate;
  }

  /** Closes and discards the store that a snapshot has replaced. The next snapshot may already be arriving in another one. */
  async retire(machine: StateMachine, path: string): Promise<void> {
    await machine.close();
    const kept = await discardStore(path);
    if (kept !== null)
      this.#replica.logger.warn(
        { path: kept },
        "set the replaced store aside: see quorate ctl doctor",
      );
  }

  /**
   * Returns why this member rejects the snapshot, or "" if it accepts the snapshot. If the member already has the snapshot's
   * data, this also makes Raft answer the leader.
   */
  refusal(header: SnapshotHeader): string {
    const { identity, loop, machine } = this.#replica;
    if (header.handshake === null || header.mark === null)
      return "the snapshot header is incomplete";
    const refused = refusalOf(identity, header.handshake, (id) => machine.members.isRemoved(id));
    if (refused !== "") return refused;
    if (!this.#context.diskIdentity.accepts(header.handshake)) return SENDER_NOT_ACCEPTED;
    if (header.term < loop.softState.term) return "the sender is no longer the leader";
    // A transfer that resumes has already taken a part of its room.
    if (header.mark.index > machine.appliedIndex)
      return header.resumes ? "" : this.#checkRoom(header.size);
    // This member does not need the data, but the leader must learn that. So the position is offered anyway, and Raft replies
    // with this member's progress (unless the position shows that the two logs have diverged).
    const { index, term } = header.mark;
    this.#offer(header, { index, term, membership: machine.membership() } as SnapshotPosition);
    return "the snapshot is not newer than this member's data";
  }

  #checkRoom(snapshotBytes: number): string {
    const refusal = refusalForRoom(this.#replica.dataDir, snapshotBytes);
    if (refusal !== "") this.copy.onNoRoom(roomForSnapshot(snapshotBytes), performance.now());
    return refusal;
  }

  /** Creates the empty store into which the receiver writes the snapshot. */
  async open(
    header: SnapshotHeader,
  ): Promise<{ readonly backend: Backend; readonly path: string }> {
    const from = (header.handshake?.from ?? 0n) as MemberId;
    this.#onReceiveEnd = this.#replica.stats.snapshotsReceived.begin(from, performance.now());
    try {
      const { config, dataDir } = this.#replica;
      const path = dataDir.createIncomingStore();
      return { path, backend: await openStore(path, { ...config, isDraft: true }) };
    } catch (error) {
      // The disk may be full. The leader tries again.
      this.#recordReceive("failed", 0);
      throw error;
    }
  }

  /** Offers the received store to Raft. Resolves once the member has taken it, and rejects if it is not used. */
  async complete(header: SnapshotHeader, path: string, backend: Backend): Promise<void> {
    const { diskIdentity } = this.#context;
    const { logger } = this.#replica;
    // Prepare the change of stores on disk now. Once Raft has accepted the snapshot, a full disk must not prevent its use.
    this.#replica.dataDir.prepareStore(path);
    const machine = await this.#context.openMachine(backend);
    this.#recordReceive("succeeded", machine.buffer.liveBytes);
    try {
      await this.#maybeDoubtStore(machine);
      // During a long transfer, this member may have learned that the sender's log has diverged from its own.
      if (diskIdentity.isApart(header.handshake?.from ?? 0n))
        throw new QuorateError("failedPrecondition", SENDER_NOT_ACCEPTED);
    } catch (error) {
      await machine.close();
      throw error;
    }
    this.#candidate = { path, machine };
    const position: SnapshotPosition = {
      index: machine.appliedIndex as Index,
      term: machine.appliedTerm as Term,
      membership: machine.membership() as Membership,
    };
    this.#offer(header, position);
    await nextIteration();
    while (this.#mayInstall(position)) await sleep(POLL_INSTALL_MS);
    const wasTaken = this.#candidate === null;
    if (wasTaken) {
      logger.info({ index: position.index }, "installed snapshot from peer");
      return;
    }
    this.#candidate = null;
    await machine.close();
    throw new QuorateError("failedPrecondition", "the snapshot is no longer needed");
  }

  /**
   * Under the alarm CORRUPT, the store in use may be right and the snapshot wrong, so the store is kept. A member that was away
   * learns of the alarm only from the snapshot. An outvoted store is kept too.
   */
  async #maybeDoubtStore(received: StateMachine): Promise<void> {
    const { fence, retention } = this.#context;
    const { dataDir, machine } = this.#replica;
    if (machine.members.list().length === 0) return;
    if (!fence.isRaised && ![machine, received].some(({ alarms }) => alarms.isDataInDoubt)) return;
    // The snapshot also replaces the log, which has the only durable copy of the last writes.
    await retention.flushApplied();
    // A full disk may have kept the fence from marking the store.
    if (fence.finding !== null) markOutvoted(dataDir.storePath(), fence.finding);
    else doubtStore(dataDir.storePath(), "a snapshot arrived during the alarm CORRUPT");
  }

  /** Tells Raft that a snapshot up to `position` has arrived from the sender of `header`. */
  #offer(header: SnapshotHeader, position: SnapshotPosition): void {
    const { identity, loop } = this.#replica;
    const from = (header.handshake?.from ?? 0n) as MemberId;
    loop.receive({
      kind: "snapshot",
      from,
      to: identity.memberId,
      term: header.term as Term,
      position,
    });
  }

  /**
   * Whether Raft may still install the snapshot. Raft counts an accepted snapshot as committed at once, but installs it only
   * after the log write in progress.
   */
  #mayInstall({ index }: SnapshotPosition): boolean {
    if (this.#candidate === null || this.#isClosed) return false;
    return this.#replica.raftStatus().commit >= index && this.#replica.loop.applied < index;
  }

  async abandon(path: string, backend: Backend): Promise<void> {
    this.#recordReceive("failed", 0);
    await backend.close();
    await discardStore(path);
  }

  #recordReceive(outcome: TransferOutcome, bytes: number): void {
    this.#onReceiveEnd?.(performance.now(), outcome, bytes);
    this.#onReceiveEnd = null;
  }

  async #send(message: SnapshotMessage, signal: AbortSignal): Promise<void> {
    const { catchUps } = this.#context;
    const { identity, logger, loop, machine, peers, stats } = this.#replica;
    const { to } = message;
    const began = performance.now();
    const onEnd = stats.snapshotsSent.begin(to, began);
    let ending = signal;
    try {
      // A view of the store that ends with a whole entry.
      const sealed = await machine.buffer.sealedView();
      try {
        const header = snapshotHeader({
          handshake: makeHandshake(identity, to),
          term: message.term,
          mark: { index: sealed.appliedIndex, term: sealed.term, membership: null },
          format: SNAPSHOT_FORMAT,
          size: machine.buffer.liveBytes,
          streamId: randomBytes(8).readBigUInt64BE(),
        });
        logger.info({ peer: to, index: sealed.appliedIndex }, "sending snapshot to peer");
        const route = { url: () => peers.urlOf(to), connect: this.#connect };
        // Raft continues at the position of its message, although the snapshot may end with a later entry.
        const size = await catchUps.during(to, message.position.index, (givenUp) => {
          ending = AbortSignal.any([signal, givenUp]);
          return sendSnapshot(route, header, sealed.view, ending);
        });
        logger.info({ peer: to, index: sealed.appliedIndex, size }, "sent snapshot to peer");
        stats.snapshots.observe((performance.now() - began) / 1000);
        onEnd(performance.now(), "succeeded", size);
        this.#failures.delete(to);
      } finally {
        await sealed.view.close();
      }
    } catch (error) {
      const { code, message: reason } = QuorateError.from(error);
      // Damaged data is more than a failed transfer. Nothing catches this error, so it reaches the process's fatal handler.
      if (code === "corruption") throw error;
      onEnd(performance.now(), "failed", 0);
      if (!ending.aborted) logger.warn({ peer: to, reason }, "could not send snapshot to peer");
      const failures = (this.#failures.get(to) ?? 0) + 1;
      this.#failures.set(to, failures);
      const pauseMs = ending.aborted ? RETRY.longestMs : backoffMs(RETRY, failures);
      await sleep(pauseMs, null, { signal }).catch(() => {});
    }
    loop.onSnapshotEnded(to);
  }
}
