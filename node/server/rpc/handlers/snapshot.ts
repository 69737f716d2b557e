/**
 * Maintenance.Snapshot and Maintenance.Hash: the whole store as an etcd database file, and its checksum.
 *
 * A sealed view shows the store as of the end of one log entry. A snapshot is read from such a view while it is sent, so it needs
 * no disk space and little memory.
 *
 * Compaction goes on meanwhile, but the records that it deletes stay on disk until the view is closed. A client that stops
 * reading must therefore not keep its view. The call fails if sending has to pause for `STALL_MS`.
 */
import { isFreeze } from "../../../../src/api/freeze-alarm.ts";
import {
  AlarmType,
  encodeHashResponse,
  encodeSnapshotResponse,
  snapshotResponse,
} from "../../../../src/api/gen/maintenance.ts";
import { crc32c } from "../../../../src/base/checksum.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { paceOf } from "../../../../src/base/producer.ts";
import type { SealedView } from "../../../../src/backend/buffer.ts";
import {
  Status,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "../../../../src/grpc/service.ts";
import { EtcdDatabase } from "../../../../src/etcd-files/database.ts";
import { EtcdExport } from "../../../../src/etcd-files/export.ts";
import { ETCD_BUCKETS, EtcdBucket, MetaKey } from "../../../../src/etcd-files/layout.ts";
import { snapshotVersionOf } from "../../../replica/consensus/cluster-version.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import { openSha256 } from "../../../../src/process/sha256.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import type { CallContext, MaintenanceContext } from "../context.ts";
import { headerOf } from "../headers.ts";
import { ageWarning } from "./data-age.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/**
 * The data in one message. With the other fields it fits into 32 KiB; for each larger message, grpc-go clears a buffer of 1 MiB.
 */
const BLOB_BYTES = 32 * 1024 - 64;
const PACE = paceOf(1024 * 1024);
const STALL_MS = 60_000;
/** The most snapshots that each listener sends at a time. Each keeps a view of the store open. */
const STREAMS_MAX = 8;
const TOO_MANY = "too many snapshots are in progress: try again later";
const STALLED = "the client receives the snapshot too slowly";
/** Left out of Hash, as in etcd: they differ between members with the same data. */
const UNHASHED: ReadonlySet<string> = new Set([
  MetaKey.consistentIndex,
  MetaKey.term,
  MetaKey.storageVersion,
]);

/** Serves Maintenance.Snapshot for one listener, and limits how many snapshots it sends at a time. */
export class SnapshotStreams {
  readonly stallMs: number;
  #inProgressCount = 0;

  constructor(stallMs: number = STALL_MS) {
    this.stallMs = stallMs;
  }

  readonly open = (context: MaintenanceContext, call: StreamCall): StreamReceiver =>
    new SnapshotCall(context, call, this);

  /** Counts one more snapshot, or returns false if too many are in progress. */
  enter(): boolean {
    if (this.#inProgressCount >= STREAMS_MAX) return false;
    this.#inProgressCount++;
    return true;
  }

  leave(): void {
    this.#inProgressCount--;
  }
}

class SnapshotCall implements StreamReceiver {
  readonly #context: MaintenanceContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  readonly #streams: SnapshotStreams;
  #begun = false;
  /** Ends the wait in `#waitForClient`, if there is one. */
  #endWait: () => void = () => {};
  #remainingBytes = 0;
  /** Storage version of the database, as etcd reports it. */
  #storageVersion = "";
  /** The position of the snapshot in the log. Only the first message reports it, so both fields are 0 after that message. */
  #index = 0;
  #term = 0;
  /** Likewise, only the first message has it. */
  #warning = "";

  constructor(context: MaintenanceContext, call: StreamCall, streams: SnapshotStreams) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
    this.#streams = streams;
  }

  onMessage(): void {
    if (this.#begun) return;
    this.#begun = true;
    if (this.#streams.enter()) void this.#run().finally(() => this.#streams.leave());
    else failWith(this.#call, new QuorateError("resourceExhausted", TOO_MANY));
  }

  onHalfClose(): void {
    if (!this.#begun) this.#call.end(Status.internal, "the request is missing");
  }

  onClose(): void {
    this.#endWait();
  }

  /** Resolves once the view is closed. Never rejects. */
  async #run(): Promise<void> {
    const { logger, stats } = this.#replica;
    const began = performance.now();
    const warnings = [corruptionWarning(this.#replica), ageWarning(this.#context)];
    this.#warning = warnings.filter((text) => text !== "").join("; ");
    if (this.#warning !== "")
      logger.warn({ reason: this.#warning }, "sending a snapshot that may be outdated or wrong");
    try {
      const { bytes, digest } = await withView(this.#replica, (sealed) => this.#send(sealed));
      if (this.#call.ended) throw new QuorateError("cancelled", "the client went away");
      // As in etcd, the file's SHA-256 follows the file.
      this.#sendBlob(digest);
      this.#call.end(Status.ok, "");
      stats.snapshots.observe((performance.now() - began) / 1000);
      logger.info(
        { bytes, ms: Math.round(performance.now() - began) },
        "sent a snapshot to a client",
      );
    } catch (error) {
      const reason = QuorateError.from(error).message;
      logger.warn(
        { reason, remaining: this.#remainingBytes },
        "could not send a snapshot to a client",
      );
      failWith(this.#call, error);
    }
  }

  /** Sends the database file piece by piece, and resolves with its size and its SHA-256. */
  async #send(sealed: SealedView): Promise<{ bytes: number; digest: Uint8Array }> {
    this.#storageVersion = await snapshotVersionOf(sealed.view);
    this.#index = sealed.appliedIndex;
    this.#term = sealed.term;
    const database = await EtcdDatabase.open(await EtcdExport.open(sealed, this.#storageVersion));
    this.#remainingBytes = database.fileBytes;
    using sha256 = openSha256(database.fileBytes);
    let activity = activityCounter(this.#replica);
    let pieceBeganMs = performance.now();
    for await (const piece of database.pieces()) {
      this.#sendPiece(piece);
      const hashed = sha256.update(piece);
      // If the member has served reads or writes since the last piece, sleep for as long as this piece took. That leaves other
      // clients half of the event loop's time. An idle member only yields to the event loop.
      const activityBefore = activity;
      activity = activityCounter(this.#replica);
      const hasOtherRequests = activity !== activityBefore;
      const pause = hasOtherRequests
        ? systemScheduler.sleep(performance.now() - pieceBeganMs)
        : systemScheduler.turn();
      await Promise.all([hashed, pause]);
      await this.#waitForClient();
      pieceBeganMs = performance.now();
    }
    return { bytes: database.fileBytes, digest: await sha256.digest() };
  }

  /** Sends a piece of the file as blobs. A blob is the data of one message. */
  #sendPiece(piece: Uint8Array): void {
    for (let at = 0; at < piece.length; at += BLOB_BYTES)
      this.#sendBlob(piece.subarray(at, at + BLOB_BYTES));
  }

  #sendBlob(blob: Uint8Array): void {
    this.#remainingBytes = Math.max(0, this.#remainingBytes - blob.length);
    const message = snapshotResponse({
      remainingBytes: this.#remainingBytes,
      blob,
      version: this.#storageVersion,
      logIndex: this.#index,
      logTerm: this.#term,
      warning: this.#warning,
    });
    this.#warning = "";
    this.#index = 0;
    this.#term = 0;
    this.#call.send(encodeSnapshotResponse(message));
  }

  /** Waits while much is queued. Rejects if the client disconnects or stalls. */
  async #waitForClient(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onStalled = (): void => reject(new QuorateError("deadlineExceeded", STALLED));
    let timer: NodeJS.Timeout | undefined;
    this.#endWait = resolve;
    this.#call.pull({
      pace: PACE,
      produce: () => resolve(),
      onWait: () => void (timer = setTimeout(onStalled, this.#streams.stallMs)),
    });
    await promise;
    clearTimeout(timer);
    if (this.#call.ended) throw new QuorateError("cancelled", "the client went away");
  }
}

/** Returns an empty text unless the alarm CORRUPT is raised. The snapshot is sent anyway, since it may be the last copy. */
function corruptionWarning({ machine: { alarms }, identity }: Replica): string {
  if (alarms.isCorrupt(identity.memberId))
    return "the alarm CORRUPT names this member, so the snapshot may have wrong data: save one from another member";
  if (alarms.list(AlarmType.corrupt).every(isFreeze)) return "";
  return "the alarm CORRUPT is raised, so the members' data may differ: keep your earlier snapshots";
}

/** Returns a number that changes with every read and write. */
function activityCounter({ machine }: Replica): number {
  return machine.store.counts.ranges + machine.buffer.appliedIndex;
}

async function withView<T>(replica: Replica, use: (sealed: SealedView) => Promise<T>): Promise<T> {
  const sealed = await replica.machine.buffer.sealedView();
  try {
    return await use(sealed);
  } finally {
    await sealed.view.close();
  }
}

/** CRC-32C of the whole store as an etcd database. It contains the members' names, so other clusters have another hash. */
export function hash(context: CallContext, call: UnaryCall): void {
  const { replica } = context;
  const { revision } = replica.machine.store;
  const began = performance.now();
  withView(replica, (sealed) => hashAll(sealed, call)).then(
    (crc) => {
      replica.stats.hashes.observe((performance.now() - began) / 1000);
      call.reply(encodeHashResponse({ header: headerOf(replica, revision), hash: crc }));
    },
    (error: unknown) => failWith(call, error),
  );
}

async function hashAll(sealed: SealedView, call: UnaryCall): Promise<number> {
  const exported = await EtcdExport.open(sealed, await snapshotVersionOf(sealed.view));
  let crc = 0;
  for (const name of ETCD_BUCKETS) {
    crc = crc32c(Buffer.from(name), crc);
    for await (const rows of exported.rows(name)) {
      if (call.ended) throw new QuorateError("cancelled", "the client went away");
      for (const [key, value] of rows) {
        if (name === EtcdBucket.meta && UNHASHED.has(key.toString())) continue;
        crc = crc32c(value, crc32c(key, crc));
      }
      await systemScheduler.turn();
    }
  }
  return crc;
}
