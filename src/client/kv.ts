/**
 * The client library's calls of etcd's KV service: reads, writes, transactions, and compaction. A row is one key with its value
 * and revisions. Besides Range, a server may support RangeStream, which sends a large range in several messages.
 */
import type { RangeRequest, RangeResponse } from "../api/gen/kv.ts";
import { KV } from "../api/gen/methods.ts";
import { type Bytes, type KeyRange, RANGE, keyAfter, toWireRange } from "./bytes.ts";
import {
  type Calls,
  type MemberCallOptions,
  READ_OPTIONS,
  SHARED_FIELDS,
  type SharedOptions,
} from "./calls.ts";
import {
  BOOLEAN,
  INTEGER,
  LIMIT,
  check,
  exactly,
  isByteArray,
  nullable,
  object,
  rule,
} from "./check.ts";
import { KeyValue } from "./key-value.ts";
import {
  type DeleteOptions,
  type DeleteResult,
  type GetOptions,
  type PutOptions,
  type PutResult,
  RANGE_OPTIONS,
  type RangeOptions,
  type RangeResult,
  toDeleteRequest,
  toDeleteResult,
  toPutRequest,
  toPutResult,
  toRangeRequest,
  toRangeResult,
} from "./op.ts";
import { RangeStreams } from "./range-stream.ts";
import type { CallOptions } from "./time.ts";
import { Txn } from "./txn.ts";
import { type Change, update } from "./update.ts";

export interface PageOptions extends CallOptions {
  /** Rows per request. The default is 1000. */
  readonly pageSize?: number | undefined;
  /** All pages are read at this revision. The default is the latest revision when the first page is read. */
  readonly revision?: number | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly serializable?: boolean | undefined;
}

/** A part of a range. All pages have the same revision. */
export interface Page {
  readonly rows: readonly KeyValue[];
  readonly revision: number;
}

/** All rows of a range at one revision. A watch from `revision + 1` on misses no change. */
export interface Listing {
  readonly rows: readonly KeyValue[];
  readonly revision: number;
}

type CompactOptions = CallOptions & { readonly physical?: boolean | undefined };

const PAGE_OPTIONS = object<PageOptions>({
  pageSize: nullable(LIMIT),
  revision: nullable(INTEGER),
  keysOnly: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});

const COMPACT_OPTIONS = exactly<CompactOptions & SharedOptions>({
  physical: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});

const BYTE_ARRAY = rule<Uint8Array>("a Uint8Array", isByteArray);

const RANGE_REQUEST = object<RangeRequest>({
  key: BYTE_ARRAY,
  rangeEnd: BYTE_ARRAY,
  limit: nullable(LIMIT),
  revision: nullable(INTEGER),
  sortOrder: nullable(INTEGER),
  sortTarget: nullable(INTEGER),
  serializable: nullable(BOOLEAN),
  keysOnly: nullable(BOOLEAN),
  countOnly: nullable(BOOLEAN),
  minModRevision: nullable(INTEGER),
  maxModRevision: nullable(LIMIT),
  minCreateRevision: nullable(INTEGER),
  maxCreateRevision: nullable(LIMIT),
});

const PAGE_SIZE = 1_000;
/** After this many broken streams, the rest of a range is read with one Range request for each page. */
const BROKEN_STREAMS_MAX = 3;

export class Kv {
  readonly #calls: Calls;
  readonly #streams: RangeStreams;

  constructor(calls: Calls) {
    this.#calls = calls;
    this.#streams = new RangeStreams(calls);
  }

  /** Returns the key with its value and revisions, or null if it does not exist. */
  async get(key: Bytes, options: GetOptions & CallOptions = {}): Promise<KeyValue | null> {
    check("key", key, RANGE);
    return (await this.range(key, options)).rows[0] ?? null;
  }

  /** Reads a range with one request. For a large range, use `pages` or `getAll`. */
  async range(
    range: KeyRange,
    options: RangeOptions & MemberCallOptions = {},
  ): Promise<RangeResult> {
    const request = toRangeRequest(range, options);
    const kind = request.serializable ? "local" : "read";
    return toRangeResult(await this.#calls.unary(KV.range, request, kind, options));
  }

  /**
   * Reads a range in pages, sorted by key, at one revision. Fails with a CompactedError if that revision gets compacted.
   *
   * The first page is read with a Range request. If several pages remain, they are read with one RangeStream call if the server
   * supports it, and otherwise with one Range request each. If a stream breaks, the reading continues after the last full page.
   */
  async *pages(range: KeyRange, options: PageOptions = {}): AsyncGenerator<Page, void, undefined> {
    check("range", range, RANGE);
    check("options", options, PAGE_OPTIONS);
    const { rangeEnd: end } = toWireRange(range);
    const limit = options.pageSize ?? PAGE_SIZE;
    let revision = options.revision ?? 0;
    let unread: KeyRange = range;
    let brokenStreams = 0;
    for (;;) {
      const page = await this.range(unread, { ...options, limit, revision });
      // Unless the caller has chosen a revision, the first page decides it for all others.
      if (revision <= 0) revision = page.revision;
      yield { rows: page.rows, revision };
      const last = page.rows.at(-1);
      if (!page.more || last === undefined) return;
      unread = { from: keyAfter(last.key), end };
      const rowsLeft = page.count - page.rows.length;
      // A single page is not worth a stream.
      if (rowsLeft <= limit) continue;
      const isStreamSupported = this.#streams.isKnown;
      if (!isStreamSupported || brokenStreams >= BROKEN_STREAMS_MAX) continue;
      try {
        for await (const rows of this.#streamPages(unread, limit, { ...options, revision })) {
          yield { rows, revision };
          unread = { from: keyAfter((rows.at(-1) as KeyValue).key), end };
        }
        return;
      } catch {
        // The loop continues with a Range request, which tries other members, or fails with an error of its own.
        brokenStreams++;
      }
    }
  }

  /** Reads the rest of a range with one stream, in pages of `size` rows. */
  async *#streamPages(
    range: KeyRange,
    size: number,
    options: PageOptions,
  ): AsyncGenerator<KeyValue[], void, undefined> {
    let rows: KeyValue[] = [];
    for await (const { kvs } of this.#streams.read(toRangeRequest(range, options), options)) {
      for (const kv of kvs) {
        rows.push(new KeyValue(kv));
        if (rows.length < size) continue;
        yield rows;
        rows = [];
      }
    }
    if (rows.length > 0) yield rows;
  }

  /**
   * Like `range`, but takes and returns the messages of etcd's protocol. If the range may be large, it is read with a stream,
   * which needs less memory on the server. The result is the whole response in either case.
   */
  async answer(request: RangeRequest, options: CallOptions = {}): Promise<RangeResponse> {
    check("request", request, RANGE_REQUEST);
    check("options", options, READ_OPTIONS);
    const kind = request.serializable ? "local" : "read";
    const streamed = await this.#streams.whole(request, options);
    return streamed ?? (await this.#calls.unary(KV.range, request, kind, options));
  }

  /** Like `answer`, but always uses a stream. Rejects if the server does not support RangeStream, at all or for this request. */
  async streamedAnswer(request: RangeRequest, options: CallOptions = {}): Promise<RangeResponse> {
    check("request", request, RANGE_REQUEST);
    check("options", options, READ_OPTIONS);
    return await this.#streams.merged(request, options);
  }

  /** Reads a range row by row, like `pages`. */
  async *rows(
    range: KeyRange,
    options: PageOptions = {},
  ): AsyncGenerator<KeyValue, void, undefined> {
    for await (const page of this.pages(range, options)) yield* page.rows;
  }

  /** Reads a whole range into memory, at one revision. */
  async getAll(range: KeyRange, options: PageOptions = {}): Promise<Listing> {
    const rows: KeyValue[] = [];
    let revision = 0;
    for await (const page of this.pages(range, options)) {
      for (const row of page.rows) rows.push(row);
      revision = page.revision;
    }
    return { rows, revision };
  }

  /** Returns the number of keys in the range. */
  async count(range: KeyRange, options: GetOptions & CallOptions = {}): Promise<number> {
    check("options", options, RANGE_OPTIONS);
    return (await this.range(range, { ...options, countOnly: true })).count;
  }

  /** Writes a key. If the response is lost, the error has `outcomeUnknown` set. */
  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    const request = toPutRequest(key, value, options);
    return toPutResult(await this.#calls.unary(KV.put, request, "write", options));
  }

  /** Deletes the keys in a range. If the response is lost, the error has `outcomeUnknown` set. */
  async delete(range: KeyRange, options: DeleteOptions & CallOptions = {}): Promise<DeleteResult> {
    const request = toDeleteRequest(range, options);
    return toDeleteResult(await this.#calls.unary(KV.deleteRange, request, "write", options));
  }

  /**
   * Reads a key, passes it to `change`, and writes the result. Starts over if another client has changed the key meanwhile, until
   * `timeoutMs` has passed. The key keeps its lease. Returns the resulting row, or null if the key does not exist then.
   *
   * The change is applied at most once. If the client cannot find out whether it was, the error has `outcomeUnknown` set.
   */
  async update(key: Bytes, change: Change, options: CallOptions = {}): Promise<KeyValue | null> {
    const store = { reads: this.txn(), writes: this.txn() };
    return await update(this.#calls, store, key, change, options);
  }

  /** Starts to build a transaction. */
  txn(): Txn {
    return new Txn({ calls: this.#calls, guards: [] }, [], [], []);
  }

  /** Deletes versions of keys that were overwritten or deleted before `revision`. With `physical`, waits until that is done. */
  async compact(revision: number, options: CompactOptions = {}): Promise<void> {
    check("revision", revision, INTEGER);
    check("options", options, COMPACT_OPTIONS);
    const physical = options.physical ?? false;
    await this.#calls.unary(KV.compact, { revision, physical }, "write", options);
  }
}
