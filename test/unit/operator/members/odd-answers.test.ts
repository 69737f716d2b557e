// @slow
/** What the operator makes of a pod in which another program answers in place of a member or an archiver. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type RequestListener, createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import type { AddressInfo, Server, Socket } from "node:net";
import { type TestContext, afterEach, beforeEach, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { parseReport } from "../../../../operator/backup/archive-report.ts";
import { MemberAdmin } from "../../../../operator/members/client.ts";
import { Auth } from "../../../../src/api/gen/methods.ts";
import { Client } from "../../../../src/client/client.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const MIB = 1024 * 1024;
const TIMEOUT = { timeout: 120_000 };
const REPORT = {
  phase: "Running",
  reason: "",
  name: "m",
  version: "0.1.0",
  tls: { client: null, peer: null },
};

async function adminOf(context: TestContext, server: Server): Promise<MemberAdmin> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const members = [{ name: "m", client: url, probe: url }];
  const admin = new MemberAdmin({ members, tls: null, rootPasswords: [] });
  context.after(() => {
    admin.close();
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return admin;
}

async function bootOf(context: TestContext, answer: RequestListener) {
  return await (await adminOf(context, createServer(answer))).boot("m");
}

/** Answers every call with this message. */
function grpcServer(message: Buffer, encoding: "identity" | "gzip" = "identity"): Server {
  const body = encoding === "gzip" ? gzipSync(message) : message;
  const head = Buffer.of(encoding === "gzip" ? 1 : 0, 0, 0, 0, 0);
  head.writeUInt32BE(body.length, 1);
  return createHttp2Server().on("stream", (stream) => {
    stream.on("error", () => {}).resume();
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.respond(
      { "content-type": "application/grpc", "grpc-encoding": encoding },
      { waitForTrailers: true },
    );
    stream.end(Buffer.concat([head, body]));
  });
}

/** Encodes a message whose field 2 is a list of `count` items with `bytes` each, fewer than 128. */
function listOf(count: number, bytes: number): Buffer {
  const item = Buffer.concat([Buffer.of(0x12, bytes), Buffer.alloc(bytes, "r")]);
  return Buffer.alloc(count * item.length, item);
}

describe("a member's gRPC response", TIMEOUT, () => {
  // The clock stands still, because the operator's timeouts are too short for these responses on a busy machine.
  let clock: VirtualClock;
  beforeEach(() => (clock = new VirtualClock()));
  afterEach(() => clock[Symbol.dispose]());

  it("may list 50,000 roles", async (context) => {
    const admin = await adminOf(context, grpcServer(listOf(50_000, 100)));
    assert.equal((await admin.roles()).length, 50_000);
  });

  for (const encoding of ["identity", "gzip"] as const)
    it(`is rejected above the largest limit, with the encoding ${encoding}`, async (context) => {
      const admin = await adminOf(context, grpcServer(listOf(90_000, 100), encoding));
      await assert.rejects(admin.roles(), { code: "resourceExhausted" });
    });

  it("is not decoded above the limit of its method", async (context) => {
    const admin = await adminOf(context, grpcServer(listOf(MIB / 4, 0)));
    await assert.rejects(admin.members(), /at most 262144 are allowed/);
  });

  it("needs limits that are sizes", () => {
    const endpoints = ["127.0.0.1:1"];
    for (const limits of [
      { responseBytesMax: -1 },
      { responseBytesMaxByMethod: { [Auth.roleList.path]: 0.5 } },
    ])
      assert.throws(() => new Client({ endpoints, ...limits }), { code: "configuration" });
  });
});

describe("a member's boot report", TIMEOUT, () => {
  it("may have unknown fields, and its long texts are cut", async (context) => {
    const report = { ...REPORT, reason: "x".repeat(30_000), later: [1] };
    const { reason } = await bootOf(context, (_request, response) =>
      response.end(JSON.stringify(report)),
    );
    assert.equal(reason.length, 4_096);
  });

  it("is rejected, and not quoted, if it has another shape", async (context) => {
    const changes = [{ tls: null }, { reason: ["private"] }, { lastIndex: "private" }];
    for (const body of [
      "private",
      "null",
      ...changes.map((change) => JSON.stringify({ ...REPORT, ...change })),
    ])
      await assert.rejects(
        bootOf(context, (_request, response) => response.end(body)),
        /^(?!.*private).*cannot parse/,
      );
  });

  it("is given up, with its connection, if it never ends", async (context) => {
    const closed = Promise.withResolvers<void>();
    const booting = bootOf(context, (_request, response) => {
      const timer = setInterval(() => response.write(" "), 100);
      response.on("close", () => closed.resolve(clearInterval(timer)));
    });
    await assert.rejects(booting, /does not answer/);
    await closed.promise;
  });
});

it("an archiver's report is rejected, and not quoted, if it has another shape", () => {
  const changes = [
    { lagSeconds: "private" },
    { gaps: [null] },
    { problem: "private" },
    { leftBehind: 1 },
  ];
  for (const body of [
    "private",
    "{}",
    ...changes.map((change) => JSON.stringify({ restorableTo: null, ...change })),
  ])
    assert.throws(() => parseReport(body), /^(?!.*private).*cannot parse/);
});
