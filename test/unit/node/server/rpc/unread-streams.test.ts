// @slow
/** Many streams that their client does not read, on a member whose budget for unsent responses is 32 MiB. */
import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { after, before, describe, it } from "node:test";
import { encodeRangeRequest, rangeRequest } from "../../../../../src/api/gen/kv.ts";
import { KV, Watch } from "../../../../../src/api/gen/methods.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  watchCreateRequest,
} from "../../../../../src/api/gen/watch.ts";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { connectRaw, data, headers } from "../../../../process/excess/raw-requests.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { frame, type RawClient, windowUpdate } from "../../../../support/raw-client.ts";

const MIB = 1024 * 1024;
/** One client gets half of the budget, and may exceed that by one response. */
const CLIENT_BYTES_MAX = 18 * MIB;
const INITIAL_WINDOW_SIZE = 4;
const STREAM_IDS = Array.from({ length: 30 }, (_, at) => 2 * at + 1);

let member: AuthMember;
let client: MemberClient;

async function put(key: string, bytes: number): Promise<number> {
  await client.call("KV/Put", { key: Buffer.from(key), value: Buffer.alloc(bytes) }, 30_000);
  return member.running.member.replica.machine.store.revision;
}

/** Opens streams with a window of 1,000 bytes, which all make the same request. */
async function openUnread(path: string, request: Uint8Array): Promise<RawClient> {
  const raw = await connectRaw(member.endpoint, [[INITIAL_WINDOW_SIZE, 1_000]]);
  raw.write(windowUpdate(0, 2 ** 30));
  for (const id of STREAM_IDS) raw.write(headers(id, path), data(id, request, true));
  return raw;
}

function watchOf(key: string): Buffer {
  const value = watchCreateRequest({ key: Buffer.from(key) });
  return Buffer.from(encodeWatchRequest({ requestUnion: { kind: "createRequest", value } }));
}

/** The revisions of the events in the complete responses of a stream. */
function revisionsOf(raw: RawClient, id: number): number[] {
  const body = raw.body(id);
  const revisions: number[] = [];
  for (let at = 0; at + MESSAGE_PREFIX_BYTES <= body.length;) {
    const from = at + MESSAGE_PREFIX_BYTES;
    at = from + body.readUInt32BE(at + 1);
    if (at > body.length) break;
    for (const { kv } of decodeWatchResponse(body.subarray(from, at)).events)
      revisions.push(kv?.modRevision ?? 0);
  }
  return revisions;
}

/** Sends an HTTP/1 request, and reads nothing. */
function requestUnread(head: readonly string[], body: Buffer): Socket {
  const socket = connect(Number(member.endpoint.split(":").at(-1)), "127.0.0.1");
  socket.on("error", () => {}).pause();
  socket.write([...head, `host: ${member.endpoint}`, "", ""].join("\r\n"));
  socket.write(body);
  return socket;
}

before(async () => {
  const flags = [`--response-budget-bytes=${32 * MIB}`, "--grpc-keepalive-timeout=1h"];
  member = await AuthMember.start(["--unsafe-no-fsync", ...flags]);
  client = new MemberClient(member.endpoint);
});
after(async () => {
  client.close();
  await member.stop();
});

describe("streams that their client does not read", () => {
  it("keep a bounded total of events, hold up no reader, and get every event later", async (t) => {
    const { watch } = member.running.member.services;
    const unread = await Promise.all(
      Array.from({ length: 10 }, () => openUnread(Watch.watch.path, watchOf("w"))),
    );
    const reader = await connectRaw(member.endpoint);
    t.after(async () => {
      for (const raw of [reader, ...unread]) raw.close();
      await until("the end of the watchers", 30_000, () => watch.watcherCount === 0);
    });
    reader.write(headers(1, Watch.watch.path), data(1, watchOf("other"), false));
    await until("the watchers", 30_000, () => watch.watcherCount === 301);
    const revisions = [await put("w", 10), await put("w", 120_000), await put("w", 10)];
    await until("the deliveries", 30_000, () => watch.backlog().pendingEvents === 0);
    const { queuedBytes } = watch.backlog();
    assert.ok(queuedBytes < CLIENT_BYTES_MAX, `${queuedBytes} bytes wait`);

    const other = await put("other", 10_000);
    await reader.until(() => revisionsOf(reader, 1).includes(other), "the reader's event");

    for (const raw of unread) raw.write(...STREAM_IDS.map((id) => windowUpdate(id, 2 ** 30)));
    for (const raw of unread) {
      for (const id of STREAM_IDS) {
        await raw.until(() => revisionsOf(raw, id).length >= revisions.length, "all events");
        assert.deepEqual(revisionsOf(raw, id), revisions);
      }
    }
  });

  const create = Buffer.from(JSON.stringify({ create_request: { key: btoa("json") } }));
  const requests = {
    JSON: () =>
      requestUnread(["POST /v3/watch HTTP/1.1", `content-length: ${create.length}`], create),
    WebSocket: () =>
      requestUnread(
        [
          "GET /v3/watch HTTP/1.1",
          "connection: upgrade",
          "upgrade: websocket",
          "sec-websocket-version: 13",
          `sec-websocket-key: ${btoa("sixteen letters.")}`,
        ],
        // A text frame with a mask of zeros.
        Buffer.concat([Buffer.of(0x81, 0x80 | create.length, 0, 0, 0, 0), create]),
      ),
  };
  for (const [name, request] of Object.entries(requests)) {
    it(`keep a bounded total of events as ${name}`, async (t) => {
      const { watch } = member.running.member.services;
      const sockets = Array.from({ length: 24 }, request);
      t.after(async () => {
        for (const socket of sockets) socket.destroy();
        await until("the end of the watchers", 30_000, () => watch.watcherCount === 0);
      });
      await until("the watchers", 30_000, () => watch.watcherCount === sockets.length);
      await until("full streams", 60_000, async () => {
        await put("json", 1_400_000);
        const { queuedBytes } = watch.backlog();
        assert.ok(queuedBytes < CLIENT_BYTES_MAX, `${queuedBytes} bytes wait`);
        return watch.slowWatcherCount === sockets.length;
      });
    });
  }

  it("keep a bounded total of rows", async () => {
    const { stats } = member.running.member.replica;
    const { readAhead, unsent } = member.running.member.services.memory;
    for (let at = 10; at < 22; at++) await put(`r${at}`, 200_000);
    const range = rangeRequest({ key: Buffer.from("r"), rangeEnd: Buffer.from("s") });
    const readsBefore = stats.readActivity;
    const raw = await openUnread(KV.rangeStream.path, Buffer.from(encodeRangeRequest(range)));
    await until("the requests", 30_000, () => stats.readActivity >= readsBefore + 30);
    await raw.next(FrameType.data, 1);
    await until("the end of all reads", 30_000, () => readAhead.bytes === 0);
    assert.ok(unsent.bytes < CLIENT_BYTES_MAX, `${unsent.bytes} bytes wait`);
    const last = STREAM_IDS.at(-1) as number;
    for (const id of STREAM_IDS.slice(0, -1))
      raw.write(frame(FrameType.rstStream, 0, id, Buffer.of(0, 0, 0, 8)));
    raw.write(windowUpdate(last, 2 ** 30));
    assert.equal((await raw.trailers(last)).get("grpc-status"), "0");
    assert.ok(raw.body(last).length > 12 * 200_000);
    raw.close();
  });
});

it("many lists on a slow link leave room for the watchers of their connection", async (t) => {
  const limited = await AuthMember.start(["--unsafe-no-fsync"], undefined, 256 * MIB);
  const writer = new MemberClient(limited.endpoint);
  const raw = await connectRaw(limited.endpoint, [[INITIAL_WINDOW_SIZE, 2 ** 30]]);
  t.after(async () => {
    raw.close();
    writer.close();
    await limited.stop();
  });
  const { stats } = limited.running.member.replica;
  const { watch } = limited.running.member.services;
  const { unsent } = limited.running.member.services.memory;
  const write = (key: string): Promise<unknown> =>
    writer.call("KV/Put", { key: Buffer.from(key), value: Buffer.alloc(4_000) });
  await Promise.all(Array.from({ length: 100 }, (_, at) => write(`r${at}`)));
  raw.write(headers(1, Watch.watch.path), data(1, watchOf("w"), false));
  await raw.next(FrameType.data, 1);

  // The connection's window stays at its initial size, so the lists queue as much as they may.
  const range = rangeRequest({ key: Buffer.from("r"), rangeEnd: Buffer.from("s") });
  const request = Buffer.from(encodeRangeRequest(range));
  const readsBefore = stats.readActivity;
  for (let id = 3; id < 123; id += 2)
    raw.write(headers(id, KV.rangeStream.path), data(id, request, true));
  await until("the requests", 30_000, () => stats.readActivity >= readsBefore + 60);
  let queuedBytes = 0;
  await until("full queues", 30_000, () => {
    const before = queuedBytes;
    queuedBytes = unsent.bytes;
    return queuedBytes > MIB && queuedBytes === before;
  });

  await write("w");
  await until("the delivery", 30_000, () => watch.backlog().pendingEvents === 0);
  assert.equal(watch.slowWatcherCount, 0);
  raw.write(windowUpdate(0, 2 ** 30));
  await raw.until(() => revisionsOf(raw, 1).length === 1, "the event");
});
