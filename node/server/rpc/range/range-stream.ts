/**
 * KV.RangeStream: sends the rows (key-value pairs) of a range in messages of growing size, and reads further rows while the
 * client receives them (read-ahead.ts). All rows are read at one revision. As in etcd, the stream fails if that revision is
 * compacted before the last message.
 *
 * Rows that were read ahead take memory, and keep a compaction from deleting their records. If the client pauses, the stream
 * therefore releases those rows, and reads them again when the client continues.
 */
import { toError, type ApiError } from "../../../../src/api/api-errors.ts";
import { encodeRangeStreamHead } from "../../../../src/api/fast-encoders.ts";
import { decodeRangeRequest } from "../../../../src/api/gen/kv.ts";
import { checkRangeStream } from "../../../../src/api/validate.ts";
import { copyBytes, type Key } from "../../../../src/base/bytes.ts";
import {
  ONE_AT_A_TIME,
  type Pace,
  type Producer,
  type Room,
} from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import { Status, type StreamCall } from "../../../../src/grpc/service.ts";
import type { RangeQuery, RangeSummary, RevisionError } from "../../../../src/mvcc/range.ts";
import type { RowFields } from "../../../../src/mvcc/row-fields.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { corruptError, linearize, takeoverError } from "../../../replica/consensus/propose.ts";
import type { KvContext } from "../context.ts";
import type { Principal } from "../access/principal.ts";
import { failIfAuthChanged, failRevision, recordDuration, toQuery } from "./range.ts";
import { type Batch, freeBatch, ReadAhead } from "./read-ahead.ts";
import { firstRowBytesOf } from "./read-size.ts";
import { aheadBytesOf, messageBytesOf } from "./response-sizes.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { RequestStream } from "../row.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** Rows of the first message, as in etcd. */
const FIRST_MESSAGE_ROWS = 10;
/** The response to a request that only counts. */
const NO_ROWS: Batch = {
  kind: "batch",
  parts: [],
  bytes: 0,
  rows: 0,
  isLast: true,
  keyAfterLimit: null,
};
/**
 * The next message is read while some of the last one is still queued, so that the socket stays busy meanwhile. On a congested
 * connection, other streams keep it busy, and queuing ahead would only take the room that watchers need.
 */
const PACE: Pace = {
  queuedBytesMax: 256 * 1024,
  resumeBytes: 256 * 1024,
  ifCongested: ONE_AT_A_TIME,
};
/** Rows that were read ahead are released if the client has received nothing for this long. */
const PAUSE_MS = 1_000;

interface Reservation {
  readonly room: Room;
  readonly rows: number;
  readonly bytes: number;
}

export class RangeStream implements RequestStream {
  readonly #context: KvContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  #reader: ReadAhead | null = null;

  constructor(context: KvContext, call: StreamCall) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
  }

  onRequest(message: Uint8Array, principal: Principal | null): void {
    this.#replica.stats.readActivity++;
    const request = decodeRangeRequest(message);
    const error = checkRangeStream(request) ?? corruptError(this.#replica);
    if (error !== null) fail(this.#call, error);
    else void this.#run(toQuery(request), request.serializable, principal);
  }

  onClose(): void {
    this.#reader?.close();
  }

  /** Never rejects. */
  async #run(query: RangeQuery, serializable: boolean, principal: Principal | null): Promise<void> {
    try {
      const error = await this.#awaitReadable(serializable);
      if (error !== null) throw toError(error);
      await systemScheduler.turn(this.#call);
      if (this.#call.ended || failIfAuthChanged(this.#replica, this.#call, principal)) return;
      if (query.countOnly) await this.#sendCount(query);
      else await this.#sendRows(query, principal);
    } catch (error) {
      if (!this.#call.ended) failWith(this.#call, error);
    }
  }

  /**
   * Waits until the data is as new as the request requires. Resolves with an error if it cannot be, and with null otherwise.
   *
   * A standby or a read replica follows another cluster, so its data can be too old even after a read index. There, a
   * linearizable read first waits for everything that the followed cluster has acknowledged, and a serializable read fails if the
   * data is too old.
   */
  async #awaitReadable(serializable: boolean): Promise<ApiError | null> {
    const { freshness } = this.#context;
    const { machine } = this.#replica;
    if (serializable) return freshness.error;
    const waitsForFollowedCluster = machine.following.isActive;
    if (waitsForFollowedCluster) await freshness.confirm();
    await linearize(this.#replica);
    // The read also fails if this cluster is frozen, or has begun to follow another one during the wait.
    return takeoverError(this.#replica, waitsForFollowedCluster);
  }

  async #sendCount(query: RangeQuery): Promise<void> {
    const outcome = await this.#replica.machine.store.range(query, null, this.#call);
    if (outcome.kind !== "rows") failRevision(this.#call, outcome);
    else this.#finish(NO_ROWS, outcome.revision, outcome.count);
  }

  async #sendRows(query: RangeQuery, principal: Principal | null): Promise<void> {
    const { memory } = this.#context;
    const { machine, config } = this.#replica;
    const share = new ConnectionShare(memory.readAhead, this.#call);
    const reader = new ReadAhead(
      query,
      (partOfRange, rows) => this.#read(partOfRange, rows),
      (bytes) => share.add(bytes),
      this.#call,
    );
    this.#reader = reader;
    let sentRows = 0;
    let rowBytes = firstRowBytesOf(
      machine.store,
      query,
      FIRST_MESSAGE_ROWS,
      config.maxRequestBytes,
    );
    for (let rowsMax = FIRST_MESSAGE_ROWS; ;) {
      const { room, rows, bytes } = await this.#reserve(reader, rowsMax, rowBytes);
      // The revision is checked before each message, so that a compaction ends the stream as in etcd. Rows that were read ahead
      // stay readable after a compaction, so taking them would not reveal it. Before the first read, `reader.revision` is 0,
      // which stands for the newest revision.
      const readRevision = query.revision > 0 ? query.revision : reader.revision;
      const revisionError = machine.store.revisionError(readRevision);
      const batch = revisionError ?? (await reader.take(rows, aheadBytesOf(share, memory)));
      room.reserve(-bytes);
      if (failIfAuthChanged(this.#replica, this.#call, principal)) return;
      if (batch.kind !== "batch") {
        failRevision(this.#call, batch);
        return;
      }
      sentRows += batch.rows;
      if (batch.isLast) {
        const { revision } = reader;
        // The last message has the count of the whole range. If the limit has cut the range short, `keyAfterLimit` is the key at
        // which it continues, and the keys from there on must be counted too.
        const keysBeyondLimit =
          batch.keyAfterLimit === null
            ? 0
            : await this.#countFrom(batch.keyAfterLimit, query, revision);
        if (keysBeyondLimit !== null) this.#finish(batch, revision, sentRows + keysBeyondLimit);
        return;
      }
      this.#send(batch, encodeRangeStreamHead(batch.bytes, null));
      rowsMax = this.#nextRowCount(room, rows, batch.bytes);
      rowBytes = Math.ceil(batch.bytes / batch.rows);
    }
  }

  async #read(query: RangeQuery, rows: RowFields): Promise<RangeSummary | RevisionError> {
    const { machine, stats, config } = this.#replica;
    const reading = Promise.resolve(machine.store.rangeInto(query, rows, /* wantsCount */ false));
    recordDuration(stats, config.warnApplyMs, reading);
    return await reading;
  }

  /**
   * Resolves with the number of keys from `from` on, or with null after ending the call with an error. `firstRevision` is the
   * store's revision when the stream began to read.
   */
  async #countFrom(from: Key, query: RangeQuery, firstRevision: number): Promise<number | null> {
    const revision = query.revision > 0 ? query.revision : firstRevision;
    const rest: RangeQuery = { ...query, key: from, revision, limit: 0, countOnly: true };
    const outcome = await this.#replica.machine.store.range(rest, null, this.#call);
    if (outcome.kind === "rows") return outcome.count;
    failRevision(this.#call, outcome);
    return null;
  }

  #send(batch: Batch, head: Uint8Array): void {
    this.#call.send({ parts: [copyBytes(head), ...batch.parts], onSent: () => freeBatch(batch) });
  }

  /** Sends the last message, the only one with the header and the count, and ends the call. */
  #finish(batch: Batch, revision: number, count: number): void {
    const { bytes, keyAfterLimit } = batch;
    const end = { header: this.#replica.header(revision), more: keyAfterLimit !== null, count };
    this.#send(batch, encodeRangeStreamHead(bytes, end));
    this.#call.end(Status.ok, "");
  }

  /**
   * Returns the number of rows for the next message, from the `rows` and `bytes` of the last one.
   * - As in etcd, the number doubles or halves until a message has between half and twice the maximum request size.
   * - While much is queued for slow clients, `messageBytesOf` allows less than that size. For example, if 100 rows took 1 MB
   *   and 200 kB are allowed, the next message has 20 rows.
   */
  #nextRowCount(room: Room, rows: number, bytes: number): number {
    const targetBytes = this.#replica.config.maxRequestBytes;
    let next = rows;
    if (bytes < targetBytes / 2) next *= 2;
    else if (bytes > targetBytes * 2) next = Math.floor(next / 2);
    const allowedBytes = messageBytesOf(this.#context.memory, room.isCongested);
    if (allowedBytes < targetBytes)
      next = Math.min(next, Math.floor((rows * allowedBytes) / bytes));
    return Math.max(1, next);
  }

  /**
   * Reserves room for a message of at least one row, and of at most `rowsMax`. Each message but the first waits for the client's
   * turn. Never settles if the call ends.
   */
  #reserve(reader: ReadAhead, rowsMax: number, rowBytes: number): Promise<Reservation> {
    const call = this.#call;
    const { promise, resolve } = Promise.withResolvers<Reservation>();
    let releaseTimer: NodeJS.Timeout | undefined;
    const pull = (): void => (call.ended ? undefined : call.pull(producer));
    const onWaited = (): void => {
      clearTimeout(releaseTimer);
      systemScheduler.onTurn(call, pull);
    };
    const producer: Producer = {
      pace: PACE,
      neededBytes: rowBytes,
      onWait: () => void (releaseTimer = setTimeout(() => reader.release(), PAUSE_MS)),
      onWaited,
      produce: (room) => {
        const rows = Math.min(rowsMax, Math.floor(room.bytes / rowBytes));
        room.reserve(rows * rowBytes);
        resolve({ room, rows, bytes: rows * rowBytes });
      },
    };
    if (reader.revision === 0) pull();
    else systemScheduler.onTurn(call, pull);
    return promise;
  }
}
