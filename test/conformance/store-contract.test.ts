// @needs azure, gcs, s3
/** What every store in a bucket promises, against the real servers behind a proxy that makes them misbehave. */
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { getEventListeners, once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openAzure } from "../../src/backup/azure.ts";
import { STORE_LIMITS, type StoreLimits } from "../../src/backup/bucket-store.ts";
import { openGcs } from "../../src/backup/gcs.ts";
import { PART_BYTES } from "../../src/backup/parts.ts";
import { type ObjectStore, StoreError, type StoreErrorKind } from "../../src/backup/store.ts";
import { until } from "../support/tools.ts";
import { AZURE, type BucketServer, GCS, type Protocol, S3 } from "./support/buckets.ts";
import { startGcs } from "./support/clouds.ts";
import {
  type Break,
  type Fault,
  FaultyProxy,
  type Reply,
  type Request,
  replyOf,
} from "./support/faulty-proxy.ts";

const OWNER = "1b5a";
const SMALL = randomBytes(400_000);
const LARGE = randomBytes(PART_BYTES + 100_001);
const { signal } = new AbortController();
const PATIENT: StoreLimits = { ...STORE_LIMITS, pauseMs: 1 };
/** For stalls. The many attempts make up for a busy machine, on which a real server stalls too. */
const IMPATIENT: StoreLimits = { ...PATIENT, idleMs: 1_000, attempts: 12 };
const TIMEOUT = { timeout: 240_000 };

const servers = new Map<Protocol, BucketServer>();
before(async () => {
  for (const protocol of [S3, GCS, AZURE]) servers.set(protocol, await protocol.start());
});
after(async () => {
  for (const server of servers.values()) await server.stop();
});

/** A folder of its own in the bucket. */
interface Bench extends Disposable {
  readonly prefix: string;
  readonly key: string;
  /** Through the proxy. */
  readonly store: ObjectStore;
  readonly direct: ObjectStore;
  readonly proxy: FaultyProxy;
  /** Applies the fault to the first `times` requests that match. Returns the list of all that match. */
  inject(matches: (request: Request) => boolean, fault: Fault, times?: number): readonly Request[];
}

async function benchOf(protocol: Protocol, limits = PATIENT): Promise<Bench> {
  const server = servers.get(protocol) ?? assert.fail("the server has not started");
  const proxy = await FaultyProxy.start(server.endpoint, server.ca);
  const store = await server.open(proxy.endpoint, limits);
  const direct = await server.open(server.endpoint, PATIENT);
  const correct = protocol.correct?.();
  const inject: Bench["inject"] = (matches, fault, times = 1) => {
    const matched: Request[] = [];
    proxy.fault = async (request, plain) => {
      const forward = correct?.(plain) ?? plain;
      const isHit = matches(request) && matched.push(request) <= times;
      return await (isHit ? fault(request, forward) : forward(request));
    };
    return matched;
  };
  inject(() => false, pass);
  const prefix = `${randomUUID()}/`;
  const dispose = (): void => {
    store.close();
    direct.close();
    proxy[Symbol.dispose]();
  };
  return {
    prefix,
    key: `${prefix}object`,
    store,
    direct,
    proxy,
    inject,
    [Symbol.dispose]: dispose,
  };
}

const any = (): boolean => true;
const hasData = ({ body }: Request): boolean => body.length > 50_000;
const pass: Fault = (request, forward) => forward(request);
const answer =
  (reply: Reply | Break): Fault =>
  async () =>
    reply;
const change =
  (changes: Partial<Reply>): Fault =>
  async (request, forward) => ({ ...(await forward(request)), ...changes });
const loseReply =
  (how: Break): Fault =>
  async (request, forward) => {
    await forward(request);
    return how;
  };

async function put(
  store: ObjectStore,
  key: string,
  bytes: Uint8Array,
  owner = OWNER,
): Promise<number> {
  async function* body(): AsyncGenerator<Uint8Array> {
    yield bytes;
  }
  return await store.put(key, body(), { owner, signal });
}

async function assertHas(store: ObjectStore, key: string, expected: Buffer): Promise<void> {
  const found = Buffer.concat(await Array.fromAsync(store.get(key, signal)));
  assert.ok(
    found.equals(expected),
    `${found.length} bytes differ from the ${expected.length} that were stored`,
  );
}

async function keysOf(store: ObjectStore, prefix: string): Promise<string[]> {
  return (await Array.fromAsync(store.list(prefix, signal), ({ key }) => key)).toSorted();
}

async function putThree({ direct, prefix }: Bench): Promise<string[]> {
  const keys = ["a", "b", "c"].map((name) => `${prefix}${name}`);
  for (const key of keys) await put(direct, key, Buffer.from(key));
  return keys;
}

async function untilReleased(proxy: FaultyProxy): Promise<void> {
  await until("the stalled connections are closed", 30_000, () => proxy.stalled.size === 0);
}

function isKind(kind: StoreErrorKind, text = /./): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof StoreError, String(error));
    assert.equal(error.kind, kind, error.message);
    assert.match(error.message, text);
    return true;
  };
}

function objects(protocol: Protocol): void {
  it("an object can be inspected, listed and read, and is gone after its deletion", async () => {
    using bench = await benchOf(protocol);
    const { store, prefix } = bench;
    const key = `${prefix}a b+c/ü.json`;
    await store.probe(signal);
    assert.equal(await put(store, key, SMALL), SMALL.length);
    const [found, listed] = [
      await store.head(key, signal),
      await Array.fromAsync(store.list(prefix, signal)),
    ];
    assert.partialDeepStrictEqual(found, { key, bytes: SMALL.length, owner: OWNER });
    assert.partialDeepStrictEqual(listed, [{ key, bytes: SMALL.length, owner: null }]);
    for (const info of [found, ...listed])
      assert.ok(Math.abs((info?.modifiedMs ?? 0) - Date.now()) < TIMEOUT.timeout);
    await assertHas(store, key, SMALL);
    await store.delete(key, signal);
    await store.delete(key, signal);
    assert.equal(await store.head(key, signal), null);
    assert.deepEqual(await keysOf(store, prefix), []);
    await assert.rejects(assertHas(store, key, SMALL), isKind("notFound"));
  });

  it("an empty object and one of exactly one part are stored completely", async () => {
    using bench = await benchOf(protocol);
    for (const bytes of [0, PART_BYTES]) {
      assert.equal(await put(bench.direct, bench.key, LARGE.subarray(0, bytes)), bytes);
      await assertHas(bench.direct, bench.key, LARGE.subarray(0, bytes));
    }
  });

  it("replaces only objects of the same owner", async () => {
    using bench = await benchOf(protocol);
    const { store, key } = bench;
    await put(store, key, Buffer.from("a"), "another");
    await assert.rejects(put(store, key, Buffer.from("b")), isKind("conflict"));
    await put(store, key, Buffer.from("c"), "another");
    await assertHas(store, key, Buffer.from("c"));
  });

  it("a source that fails leaves no object, and its error is passed on", async () => {
    using bench = await benchOf(protocol);
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield LARGE;
      throw new Error("the member went away");
    }
    const stored = bench.direct.put(bench.key, broken(), { owner: OWNER, signal });
    await assert.rejects(stored, /^Error: the member went away/);
    assert.equal(await bench.direct.head(bench.key, signal), null);
  });

  it("an abort ends an upload whose source hangs, and leaves no object", async () => {
    using bench = await benchOf(protocol);
    const abort = new AbortController();
    async function* hanging(): AsyncGenerator<Uint8Array> {
      yield SMALL;
      await new Promise(() => abort.abort());
    }
    const stored = bench.store.put(bench.key, hanging(), { owner: OWNER, signal: abort.signal });
    await assert.rejects(stored, isKind("aborted"));
    assert.equal(await bench.direct.head(bench.key, signal), null);
  });

  it("a retention or a hold is named as the cause, and not retried", async () => {
    using bench = await benchOf(protocol);
    const { store, key } = bench;
    await put(store, key, SMALL);
    const isImmutable = isKind("immutable", /object.*does not allow replacing or deleting/);
    for (const reply of protocol.retained) {
      const isChange = (request: Request): boolean =>
        protocol.isCommit(request) || request.method === "DELETE";
      const changes = bench.inject(isChange, answer(reply), Infinity);
      await assert.rejects(put(store, key, Buffer.alloc(SMALL.length)), isImmutable);
      await assert.rejects(store.delete(key, signal), isImmutable);
      assert.equal(changes.length, 2);
    }
  });
}

function uploads(protocol: Protocol): void {
  it("an upload goes on when a part or its response is lost, or the store is overloaded", async () => {
    using bench = await benchOf(protocol);
    const faults = [answer("reset"), loseReply("close"), answer(replyOf(503))];
    const fault: Fault = (request, forward) => (faults.shift() ?? pass)(request, forward);
    bench.inject(hasData, fault, Infinity);
    assert.equal(await put(bench.store, bench.key, LARGE), LARGE.length);
    assert.equal(faults.length, 0);
    await assertHas(bench.direct, bench.key, LARGE);
  });

  for (const [size, content] of Object.entries({ small: SMALL, large: LARGE }))
    it(`a ${size} object is written once although the last response is lost`, async () => {
      using bench = await benchOf(protocol);
      const commits = bench.inject((request) => protocol.isCommit(request), loseReply("close"));
      assert.equal(await put(bench.store, bench.key, content), content.length);
      assert.equal(commits.length, 1);
      await assertHas(bench.direct, bench.key, content);
    });

  it("an earlier object of the same size and owner does not pass for a lost upload", async () => {
    using bench = await benchOf(protocol);
    await put(bench.direct, bench.key, Buffer.alloc(SMALL.length));
    bench.inject((request) => protocol.isCommit(request), answer("close"), Infinity);
    await assert.rejects(put(bench.store, bench.key, SMALL), isKind("unreachable"));
  });
}

function reads(protocol: Protocol): void {
  it("a read goes on from its last byte as often as the connection breaks", async () => {
    using bench = await benchOf(protocol, { ...PATIENT, attempts: 3 });
    await put(bench.direct, bench.key, LARGE.subarray(0, PART_BYTES / 2));
    const requests = bench.inject(any, change({ cut: "close" }), 4);
    await assertHas(bench.store, bench.key, LARGE.subarray(0, PART_BYTES / 2));
    const ranges = requests.map(({ headers }) => headers.range ?? headers["x-ms-range"]);
    assert.equal(new Set(ranges).size, 5, ranges.join());
  });

  it("a read is right if the store ignores the range, and fails if it skips bytes", async () => {
    using bench = await benchOf(protocol);
    await put(bench.direct, bench.key, SMALL);
    const cutThen = (later: (whole: Reply) => Reply): Fault => {
      let whole: Reply | null = null;
      return async (request, forward) =>
        whole === null ? { ...(whole = await forward(request)), cut: "close" } : later(whole);
    };
    bench.inject(
      any,
      cutThen((whole) => whole),
      Infinity,
    );
    await assertHas(bench.store, bench.key, SMALL);
    const range = { "content-range": `bytes 300000-${SMALL.length - 1}/${SMALL.length}` };
    const skipping = ({ headers }: Reply): Reply => ({
      status: 206,
      headers: { ...headers, ...range },
      body: SMALL.subarray(300_000),
    });
    bench.inject(any, cutThen(skipping), Infinity);
    await assert.rejects(
      assertHas(bench.store, bench.key, SMALL),
      isKind("failed", /is not in bytes 300000/),
    );
  });

  it("a read never joins two versions of an object", async () => {
    using bench = await benchOf(protocol);
    await put(bench.direct, bench.key, SMALL);
    bench.inject(any, async (request, forward) => {
      const reply = await forward(request);
      await put(bench.direct, bench.key, Buffer.alloc(SMALL.length));
      return { ...reply, cut: "close" };
    });
    await assert.rejects(
      assertHas(bench.store, bench.key, SMALL),
      isKind("failed", /was replaced/),
    );
  });

  it("responses that are always cut short are reported as a broken connection", async () => {
    using bench = await benchOf(protocol);
    await put(bench.direct, bench.key, Buffer.from("ab"));
    bench.inject(any, change({ cut: "close" }), Infinity);
    const isBroken = isKind("unreachable", /the connection broke/);
    await assert.rejects(assertHas(bench.store, bench.key, Buffer.from("ab")), isBroken);
    await assert.rejects(keysOf(bench.store, bench.prefix), isBroken);
  });

  it("a caller that stops reading, or aborts, closes the connection and keeps no listener", async () => {
    using bench = await benchOf(protocol);
    await put(bench.direct, bench.key, SMALL);
    const abort = new AbortController();
    bench.inject(any, change({ cut: "stall" }));
    const chunks = bench.store.get(bench.key, abort.signal)[Symbol.asyncIterator]();
    await chunks.next();
    await chunks.return?.();
    await untilReleased(bench.proxy);
    await Array.fromAsync(bench.store.get(bench.key, abort.signal));
    assert.deepEqual(getEventListeners(abort.signal, "abort"), []);
    bench.inject(any, answer("stall"));
    const found = bench.store.head(bench.key, abort.signal);
    await until("the request stalls", 30_000, () => bench.proxy.stalled.size === 1);
    abort.abort();
    await assert.rejects(found, isKind("aborted"));
    await untilReleased(bench.proxy);
  });
}

function listings(protocol: Protocol): void {
  /** Serves the real listing in pages. A page is the positions of its objects, and the next token. */
  function page(bench: Bench, pageAt: (token: number) => readonly [number[], number | null]): void {
    let entries: readonly string[] = [];
    const fault: Fault = async (request, forward) => {
      const token = request.url.searchParams.get(protocol.token);
      if (token === null) entries = protocol.entriesOf((await forward(request)).body.toString());
      const [positions, next] = pageAt(Number(token));
      return protocol.pageOf(
        entries.filter((_, at) => positions.includes(at)),
        next?.toString() ?? null,
      );
    };
    bench.inject(any, fault, Infinity);
  }

  it("a listing has each object once, although pages are empty or overlap", async () => {
    using bench = await benchOf(protocol);
    const keys = await putThree(bench);
    const pages = [[], [0], [], [], [0, 1], [2], []];
    page(bench, (at) => [pages[at] ?? [], at + 1 < pages.length ? at + 1 : null]);
    assert.deepEqual(await keysOf(bench.store, bench.prefix), keys);
  });

  it("a listing fails if its tokens repeat", async () => {
    using bench = await benchOf(protocol);
    await putThree(bench);
    page(bench, (at) => [[at % 2], at === 1 ? 2 : 1]);
    await assert.rejects(keysOf(bench.store, bench.prefix), isKind("failed", /is incomplete/));
  });

  it("a response that is not a whole listing does not pass for one", async () => {
    using bench = await benchOf(protocol);
    await putThree(bench);
    const half: Fault = async (request, forward) => {
      const reply = await forward(request);
      return { ...reply, body: reply.body.subarray(0, reply.body.length / 2) };
    };
    const others = ["", "{}", "<html><body>Log in</body></html>"].map((body) =>
      change({ body: Buffer.from(body) }),
    );
    for (const fault of [half, ...others]) {
      bench.inject(any, fault, Infinity);
      await assert.rejects(keysOf(bench.store, bench.prefix), isKind("failed"));
    }
  });
}

function stalls(protocol: Protocol): void {
  it("every call ends if the store never answers", async () => {
    using bench = await benchOf(protocol, { ...IMPATIENT, attempts: 2 });
    const { store, key } = bench;
    bench.inject(any, answer("stall"), Infinity);
    const calls = [
      store.probe(signal),
      store.head(key, signal),
      store.delete(key, signal),
      put(store, key, SMALL),
      assertHas(store, key, SMALL),
      keysOf(store, key),
    ];
    await Promise.all(
      calls.map((call) => assert.rejects(call, isKind("unreachable", /no progress for 1 s/))),
    );
    await untilReleased(bench.proxy);
  });

  it("an upload, a read and a listing go on after a stall", async () => {
    using bench = await benchOf(protocol, IMPATIENT);
    bench.inject(hasData, answer("stall"));
    await put(bench.store, bench.key, SMALL);
    bench.inject(any, change({ cut: "stall" }));
    await assertHas(bench.store, bench.key, SMALL);
    bench.inject(any, change({ cut: "stall" }));
    assert.deepEqual(await keysOf(bench.store, bench.prefix), [bench.key]);
    await untilReleased(bench.proxy);
  });

  it("a slow response is not a stall", async () => {
    using bench = await benchOf(protocol, IMPATIENT);
    await put(bench.direct, bench.key, SMALL);
    bench.inject(any, change({ pauseMs: 250 }), Infinity);
    assert.deepEqual(await keysOf(bench.store, bench.prefix), [bench.key]);
  });

  it("a slow upload is not a stall", async () => {
    using bench = await benchOf(protocol, { ...IMPATIENT, idleMs: 2_000 });
    bench.proxy.readPauseMs = 500;
    // The real server would add its own time for so many bytes.
    bench.inject(hasData, answer(protocol.retained[0] ?? "close"), Infinity);
    await assert.rejects(put(bench.store, bench.key, LARGE), isKind("immutable"));
  });

  it("a slow source or reader is not a stall", async () => {
    using bench = await benchOf(protocol, IMPATIENT);
    const content = LARGE.subarray(0, PART_BYTES / 8);
    async function* slow(): AsyncGenerator<Uint8Array> {
      await sleep(2 * IMPATIENT.idleMs);
      yield content;
    }
    await bench.store.put(bench.key, slow(), { owner: OWNER, signal });
    const requests = bench.inject(any, pass);
    let [bytes, before] = [0, 0];
    for await (const chunk of bench.store.get(bench.key, signal)) {
      if (bytes === 0) [before] = [requests.length, await sleep(2 * IMPATIENT.idleMs)];
      bytes += chunk.length;
    }
    assert.deepEqual([bytes, requests.length], [content.length, before]);
  });
}

for (const protocol of [S3, GCS, AZURE])
  describe(protocol.name, TIMEOUT, () => {
    for (const claims of [objects, uploads, reads, listings]) claims(protocol);
  });

describe("deadlines", { ...TIMEOUT, concurrency: true }, () => {
  for (const protocol of [S3, GCS, AZURE]) describe(protocol.name, () => stalls(protocol));

  it("a login at Google is repeated if it stalls, is cut short or fails", async (context) => {
    const cloud = await startGcs();
    context.after(() => cloud.stop());
    const { credentials } = cloud.settings;
    assert.ok(credentials.kind === "federation");
    using login = await FaultyProxy.start(credentials.exchangeUrl);
    // The library itself repeats a request three times after a status of 503.
    const faults = [
      answer("stall"),
      change({ cut: "close" }),
      ...Array<Fault>(4).fill(answer(replyOf(503))),
    ];
    login.fault = (request, forward) => (faults.shift() ?? pass)(request, forward);
    const settings = {
      ...cloud.settings,
      credentials: { ...credentials, exchangeUrl: login.endpoint },
    };
    await (await openGcs(settings, { ...IMPATIENT, idleMs: 3_000 })).probe(signal);
    assert.equal(faults.length, 0);
    await untilReleased(login);
  });

  it("a login at Microsoft that stalls ends, and the next one starts anew", async (context) => {
    let connections = 0;
    const silent = createServer((socket) => {
      connections++;
      context.after(() => socket.destroy());
    });
    context.after(() => silent.close());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const endpoint = `https://127.0.0.1:${(silent.address() as AddressInfo).port}/`;
    const credentials = {
      kind: "identity",
      tenantId: "tenant",
      clientId: "client",
      tokenFile: import.meta.filename,
      authorityHost: endpoint,
    } as const;
    const store = await openAzure(
      { account: "account", container: "backups", endpoint, credentials },
      { ...IMPATIENT, attempts: 3 },
    );
    await assert.rejects(store.probe(signal), isKind("unreachable"));
    assert.ok(connections > 1);
  });
});

describe("what only one protocol has", TIMEOUT, () => {
  it("S3: a truncated page without a token is continued with the first version of ListObjects", async () => {
    using bench = await benchOf(S3);
    const keys = await putThree(bench);
    const firstOnly: Fault = async (request, forward) => {
      const [first] = S3.entriesOf((await forward(request)).body.toString());
      return replyOf(
        200,
        `<ListBucketResult><IsTruncated>true</IsTruncated>${first}</ListBucketResult>`,
      );
    };
    bench.inject(({ url }) => url.searchParams.has("list-type"), firstOnly, Infinity);
    assert.deepEqual(await keysOf(bench.store, bench.prefix), keys);
    bench.inject(any, answer(S3.pageOf([], "")), Infinity);
    await assert.rejects(keysOf(bench.store, bench.prefix), isKind("failed", /is incomplete/));
  });

  it("Google: the rest of a part is sent again if only some of it was kept", async () => {
    using bench = await benchOf(GCS);
    const kept = 256 * 1024;
    const parts = bench.inject(hasData, (request, forward) => {
      const headers = {
        ...request.headers,
        "content-length": `${kept}`,
        "content-range": `bytes 0-${kept - 1}/*`,
      };
      return forward({ ...request, headers, body: request.body.subarray(0, kept) });
    });
    await put(bench.store, bench.key, LARGE);
    assert.deepEqual(
      parts.map(({ body }) => body.length),
      [PART_BYTES, PART_BYTES - kept, LARGE.length - PART_BYTES],
    );
    await assertHas(bench.direct, bench.key, LARGE);
  });

  it("Google: the last request has the checksum that the server computes", async () => {
    using bench = await benchOf(GCS);
    let [sent, computed] = ["", ""];
    bench.inject(
      (request) => GCS.isCommit(request),
      async (request, forward) => {
        const reply = await forward(request);
        sent = String(request.headers["x-goog-hash"]);
        computed = (JSON.parse(reply.body.toString()) as { crc32c: string }).crc32c;
        return reply;
      },
    );
    await put(bench.store, bench.key, LARGE);
    assert.equal(sent, `crc32c=${computed}`);
  });

  it("Google: a read fails if the bytes do not match the checksum, also after a broken connection", async () => {
    using bench = await benchOf(GCS);
    await put(bench.direct, bench.key, SMALL);
    const body = Buffer.concat([Buffer.of(~SMALL.readUInt8(0)), SMALL.subarray(1)]);
    for (const damage of [{ body }, { body, cut: "close" }] as const) {
      bench.inject(any, change(damage));
      await assert.rejects(assertHas(bench.store, bench.key, SMALL), isKind("failed", /checksum/));
    }
  });

  it("Google: a listing ends although the tokens never do", async () => {
    using bench = await benchOf(GCS);
    bench.inject(any, async () => GCS.pageOf([], randomUUID()), Infinity);
    await assert.rejects(keysOf(bench.store, bench.prefix), isKind("failed", /is incomplete/));
  });

  it("Azure: the directories of a hierarchical namespace are not objects", async () => {
    using bench = await benchOf(AZURE);
    const [directory = "", ...keys] = await putThree(bench);
    const asDirectory: Fault = async (request, forward) => {
      const { status, headers, body } = await forward(request);
      const marked = body.toString().replace("<Metadata>", "$&<hdi_isfolder>true</hdi_isfolder>");
      return replyOf(status, marked, { ...headers, "x-ms-meta-hdi_isfolder": "true" });
    };
    bench.inject(any, asDirectory, Infinity);
    assert.deepEqual(await keysOf(bench.store, bench.prefix), keys);
    assert.equal(await bench.store.head(directory, signal), null);
  });
});
