// @slow
/** Senders and receivers of snapshots over real connections, which break or fall silent. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { ControlGroup } from "../../../../../node/base/runtime/control-group.ts";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { peerConnector } from "../../../../../node/replica/peer/dialer.ts";
import { NO_PROGRESS_SECONDS } from "../../../../../node/replica/peer/progress-deadline.ts";
import { RowUnpacker, SNAPSHOT_FORMAT } from "../../../../../node/replica/peer/snapshot-format.ts";
import { SnapshotInbox } from "../../../../../node/replica/peer/snapshot-inbox.ts";
import type { SnapshotTarget } from "../../../../../node/replica/peer/snapshot-receiver.ts";
import { sendSnapshot } from "../../../../../node/replica/peer/send-snapshot.ts";
import { SnapshotSender } from "../../../../../node/replica/peer/snapshot-sender.ts";
import { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { Peer } from "../../../../../src/api/gen/methods.ts";
import {
  decodeSnapshotChunk,
  snapshotHeader,
  snapshotReply,
} from "../../../../../src/api/gen/peer.ts";
import type { SnapshotHeader } from "../../../../../src/api/gen/peer.ts";
import type { Backend, BackendRow } from "../../../../../src/backend/backend.ts";
import { CRC_BYTES, toRecordValue } from "../../../../../src/backend/record.ts";
import { recordKeyAt } from "../../../../../src/backend/values/file-index.ts";
import type { Key } from "../../../../../src/base/bytes.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import { encodeRecord } from "../../../../../src/mvcc/record.ts";
import { MemoryBackend } from "../../../../support/memory-backend.ts";
import { until } from "../../../../support/tools.ts";
import { openValueFiles } from "../../../../support/value-files.ts";

const MIB = 1024 * 1024;
const ROWS = 192;
const WAIT_MS = 30_000;

const source = new MemoryBackend();
await source.commit(
  Array.from({ length: ROWS }, (_, at) => ({
    type: "put",
    key: Buffer.from([at]),
    value: toRecordValue(Buffer.from([at]), randomBytes(MIB / 16 - CRC_BYTES)),
  })),
);

async function rowsOf(backend: Backend): Promise<readonly BackendRow[]> {
  const view = backend.view();
  return await view
    .iterate(Buffer.alloc(0), null)
    .next(ROWS, Infinity)
    .finally(() => view.close());
}

function headerOf(term: number): SnapshotHeader {
  const streamId = randomBytes(8).readBigUInt64BE();
  return snapshotHeader({ term, format: SNAPSHOT_FORMAT, streamId });
}

/** A member that takes every snapshot, on a disk that is slower than the network. */
class Target implements SnapshotTarget {
  readonly events: string[] = [];
  installed: Backend = new MemoryBackend();
  disk: () => Promise<void> = () => new Promise((resolve) => setTimeout(resolve, 1));

  refusal(): string {
    return "";
  }

  async open({ term }: SnapshotHeader): Promise<{ backend: Backend; path: string }> {
    this.events.push(`open ${term}`);
    return { backend: new MemoryBackend({ disk: () => this.disk() }), path: `${term}` };
  }

  async complete(_header: SnapshotHeader, path: string, backend: Backend): Promise<void> {
    this.installed = backend;
    this.events.push(`install ${path}`);
  }

  async abandon(path: string): Promise<void> {
    await this.disk();
    this.events.push(`delete ${path}`);
  }
}

/** What happens to a connection once it has carried `bytes`. */
interface Trouble {
  readonly kind: "breaks" | "falls silent";
  readonly bytes: number;
  /** Whether the network stays down, so that further connections carry nothing. */
  readonly isForGood?: boolean;
  /** Called when the receiver still answers what it got before the trouble. */
  readonly onLateReply?: () => void;
}

interface Receiver {
  readonly target: Target;
  /** Sends the snapshot over connections that each have the trouble. Resolves with the number of connections. */
  readonly send: (term: number, trouble?: Trouble, from?: Backend) => Promise<number>;
}

async function receiver(context: TestContext): Promise<Receiver> {
  const target = new Target();
  const inbox = new SnapshotInbox(target, silentLogger);
  const server = new GrpcServer({
    router: new Map([[Peer.snapshot.path, { kind: "bidiStream", open: inbox.open.bind(inbox) }]]),
    http: null,
    limits: { ...defaultLimits, keepaliveMinTimeMs: 0 },
    observer: null,
    onError: assert.ifError,
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
  const tls = await Credentials.open(loadConfig([], {}).peerTls, silentLogger);
  context.after(async () => {
    inbox.close();
    tls.close();
    await server.close();
  });
  const send = async (term: number, trouble?: Trouble, from: Backend = source): Promise<number> => {
    let connections = 0;
    const proxy = createServer((near) => {
      if (++connections > 1 && trouble?.isForGood) near.destroy();
      else forward(near, connect(port, "127.0.0.1"), trouble, target.events);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const view = from.view();
    try {
      await sendSnapshot(
        { url: () => url, connect: peerConnector(tls) },
        headerOf(term),
        view,
        context.signal,
      );
      return connections;
    } finally {
      await view.close();
      proxy.close();
    }
  };
  return { target, send };
}

function forward(near: Socket, far: Socket, trouble: Trouble | undefined, events: string[]): void {
  const close = (): void => [near, far].forEach((socket) => socket.destroy());
  for (const socket of [near, far]) socket.on("error", close).on("close", close);
  far.pipe(near);
  let left = trouble?.bytes ?? Infinity;
  far.on("data", () => left <= 0 && trouble?.onLateReply?.());
  near.on("data", (bytes: Buffer) => {
    if (left <= 0) return;
    far.write(bytes);
    left -= bytes.length;
    if (left > 0) return;
    if (trouble?.kind === "breaks") close();
    else events.push("silent");
  });
}

/** Lets seconds pass for the deadlines until `isOver`. Resolves with their number. */
async function secondsUntil(context: TestContext, isOver: () => boolean): Promise<number> {
  let seconds = 0;
  for (; !isOver() && seconds < 20 * NO_PROGRESS_SECONDS; seconds++) {
    context.mock.timers.tick(1_000);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  return seconds;
}

describe("a snapshot transfer", () => {
  it("continues where it was after each break of its connection", async (context) => {
    const { target, send } = await receiver(context);
    assert.ok((await send(1, { kind: "breaks", bytes: 6 * MIB })) > 2);
    assert.deepEqual(target.events, ["open 1", "install 1"]);
    assert.deepEqual(await rowsOf(target.installed), await rowsOf(source));
  });

  it("brings the records of value files whole, and ends at a damaged one", async (context) => {
    const { target, send } = await receiver(context);
    await using files = await openValueFiles(MIB);
    const puts = Array.from({ length: ROWS }, (_, at) => {
      const fields = { key: "key" as Key, create: 1, mod: at + 1, version: at + 1, lease: 0n };
      const value = randomBytes(at === 100 ? MIB : at % 3 === 0 ? 100 : 100_000);
      const key = recordKeyAt(at + 1, 0);
      return { type: "put" as const, key, value: toRecordValue(key, encodeRecord(fields, value)) };
    });
    for (const put of puts) await files.above.commit([put]);
    await send(1, { kind: "breaks", bytes: 6 * MIB }, files.above);
    assert.deepEqual(
      await rowsOf(target.installed),
      puts.map(({ key, value }) => [key, value]),
    );
    const path = join(files.directory, "000003.values");
    writeFileSync(path, readFileSync(path).fill(0, 5_000, 6_000));
    await assert.rejects(send(2, undefined, files.above), { code: "corruption" });
  });

  it("sends few small rows in each iteration, so that writes need not wait for long", async (context) => {
    // To the sender, no other work takes any time, and a processor is always free.
    context.mock.method(performance, "now", () => 0);
    context.mock.method(ControlGroup.prototype, "runQueueMs", () => 0);
    const small = new MemoryBackend();
    const keys = Array.from({ length: 1_000 }, (_, at) => recordKeyAt(at + 1, 0));
    await small.commit(keys.map((key) => ({ type: "put", key, value: toRecordValue(key, key) })));
    const sender = new SnapshotSender(headerOf(1));
    const rowsOfChunks: number[] = [];
    sender.attach((bytes) => {
      const { data, last, offset } = decodeSnapshotChunk(bytes);
      if (data.length > 0) rowsOfChunks.push(new RowUnpacker().add(data).length);
      if (last) sender.onReply(snapshotReply({ offset, complete: true }));
    });
    await sender.run(small.view());
    assert.deepEqual(rowsOfChunks, Array(10).fill(100));
  });

  it("gives way to that of a newer leader, which begins once the old store is deleted", async (context) => {
    const { target, send } = await receiver(context);
    const old = assert.rejects(send(2, { kind: "falls silent", bytes: MIB }), /a newer snapshot/);
    await until("the sender hangs", WAIT_MS, () => target.events.includes("silent"));
    await assert.rejects(send(1), /another snapshot is being received/);
    await Promise.all([send(3), old]);
    assert.deepEqual(target.events.slice(2), ["delete 2", "open 3", "install 3"]);
  });

  it("is given up by the receiver if its sender is silent", async (context) => {
    context.mock.timers.enable({ apis: ["setInterval"] });
    const { target, send } = await receiver(context);
    const trouble = { kind: "falls silent", bytes: MIB, isForGood: true } as const;
    let isOver = false;
    const sent = assert.rejects(send(1, trouble), /no progress/).then(() => (isOver = true));
    await until("the sender hangs", WAIT_MS, () => target.events.includes("silent"));
    await secondsUntil(context, () => isOver && target.events.includes("delete 1"));
    assert.ok(target.events.includes("delete 1"));
    await sent;
  });

  it("continues on another connection if one falls silent", async (context) => {
    context.mock.timers.enable({ apis: ["setInterval"] });
    const { target, send } = await receiver(context);
    let connections = 0;
    // The silence begins with the receiver's last reply, which comes late on a busy machine.
    let seconds = 0;
    const trouble = {
      kind: "falls silent",
      bytes: 10 * MIB,
      onLateReply: () => (seconds = 0),
    } as const;
    const sent = send(1, trouble).then((n) => (connections = n));
    await until("the sender hangs", WAIT_MS, () => target.events.includes("silent"));
    await secondsUntil(context, () => seconds++ === NO_PROGRESS_SECONDS - 5);
    await sent;
    assert.equal(connections, 2);
    assert.deepEqual(await rowsOf(target.installed), await rowsOf(source));
  });

  it("is given up by the sender if its receiver is silent, however long it made progress", async (context) => {
    context.mock.timers.enable({ apis: ["setInterval"] });
    const sender = new SnapshotSender(headerOf(1));
    let failure = "";
    sender.run(source.view()).catch((error: Error) => (failure = error.message));
    for (let offset = 1; offset <= 3; offset++) {
      let left = NO_PROGRESS_SECONDS - 1;
      await secondsUntil(context, () => left-- === 0);
      sender.onReply(snapshotReply({ offset }));
      await new Promise(setImmediate);
    }
    assert.equal(failure, "");
    assert.ok((await secondsUntil(context, () => failure !== "")) >= NO_PROGRESS_SECONDS);
    assert.match(failure, /no progress for 30 seconds/);
  });
});
