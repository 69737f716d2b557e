// @slow
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type ListenOptions, Server, type Socket } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { listenOn, listenShared } from "../../../../src/grpc/accept.ts";
import { CLIENT_PREFACE } from "../../../../src/grpc/frame.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../src/grpc/server.ts";
import { until } from "../../../support/tools.ts";

const HOST = "127.0.0.1";

function newServer(): GrpcServer {
  return new GrpcServer({
    router: new Map(),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: assert.ifError,
    manyClients: true,
  });
}

it("a port that the kernel has chosen stays taken until its listeners are open", async (t) => {
  const other = new Server();
  t.after(() => other.close());
  const port = await listenShared({ host: HOST, port: 0 }, (at) =>
    assert.rejects(listenOn(other, at, "asGiven"), { code: "EADDRINUSE" }),
  );
  assert.equal(await listenOn(other, { host: HOST, port: Number(port) }, "asGiven"), port);
});

describe("the listeners for clients", () => {
  let server: GrpcServer;
  let port: number;
  beforeEach(async () => {
    server = newServer();
    ({ port } = await server.listen({ host: HOST, port: 0 }, null));
  });
  afterEach(async () => await server.close());

  const open = (): Socket => connect(port, HOST).on("error", () => {});
  /** The kernel's view of the server's sockets. */
  const sockets = (state: string): string =>
    execFileSync("ss", ["-Hnto", "state", state, `sport = :${port}`], { encoding: "utf8" });

  it("have the largest backlog that the kernel allows", () => {
    const allowed = Number(readFileSync("/proc/sys/net/core/somaxconn", "utf8"));
    assert.equal(Number(sockets("listening").split(/\s+/)[1]), Math.min(allowed, 65_535));
  });

  it("turn on TCP keepalive for HTTP/1 and HTTP/2, after 30 s", async () => {
    for (const first of ["GET / HTTP/1.1\r\nhost: x\r\n\r\n", CLIENT_PREFACE]) {
      const socket = open();
      socket.write(first);
      await once(socket, "data");
    }
    await until("two timers", 20_000, () => {
      return sockets("established").match(/keepalive,(?:1[6-9]|2\d|30)sec/g)?.length === 2;
    });
  });

  it("do not share their port with another server", async () => {
    const other = newServer();
    await assert.rejects(other.listen({ host: HOST, port }, null), { code: "EADDRINUSE" });
    await other.close();
  });

  it("do not share their port with a server that starts at the same time", async () => {
    await server.close();
    // The second start falls into each step of the first.
    for (const ticks of [0, 1, 2, 3, 4, 5]) {
      for (const at of [{ host: HOST, port }, { port }]) {
        const [first, second] = [newServer(), newServer()];
        const later = async (): Promise<unknown> => {
          for (let left = ticks; left > 0; left--) await new Promise((go) => process.nextTick(go));
          return await second.listen(at, null);
        };
        const outcomes = [first.listen({ host: HOST, port }, null), later()].map((start) =>
          start.then(
            () => "listens",
            (error: NodeJS.ErrnoException) => String(error.code),
          ),
        );
        const results = await Promise.all(outcomes);
        await Promise.all([first.close(), second.close()]);
        assert.deepEqual(results.toSorted(), ["EADDRINUSE", "listens"], `after ${ticks} ticks`);
      }
    }
  });

  it("leave the same port of another address to a server that starts at the same time", async () => {
    const others = [newServer(), newServer()];
    const starts = others.map((other, at) =>
      other.listen({ host: `127.0.0.${at + 2}`, port }, null),
    );
    await Promise.all(starts).finally(() => Promise.all(others.map((other) => other.close())));
  });

  for (const [what, code] of [
    ["reusePort", "ENOPROTOOPT"],
    ["path", "EAFNOSUPPORT"],
  ] as const) {
    it(`are a single one where the system rejects \`${what}\``, async (context) => {
      await server.close();
      const listen = Reflect.get(Server.prototype, "listen") as (...all: unknown[]) => Server;
      function refuse(this: Server, at: ListenOptions, done: () => void): Server {
        if (!at[what]) return listen.call(this, at, done);
        process.nextTick(() => this.emit("error", Object.assign(new Error(code), { code })));
        return this;
      }
      context.mock.method(Server.prototype, "listen", refuse);
      server = newServer();
      ({ port } = await server.listen({ host: HOST, port: 0 }, null));
      assert.equal(sockets("listening").trim().split("\n").length, 1);
      const socket = open();
      socket.write(CLIENT_PREFACE);
      await once(socket, "data");
    });
  }

  it("accept several waiting connections in an iteration of the event loop", async () => {
    const count = 100;
    for (let at = 0; at < count; at++) open();
    let iterationsWithAccepts = 0;
    for (let seen = 0; seen < count; await nextIteration()) {
      if (server.counters.connectionsAccepted > seen) iterationsWithAccepts++;
      seen = server.counters.connectionsAccepted;
    }
    assert.ok(iterationsWithAccepts <= count / 2, `${iterationsWithAccepts} iterations`);
  });
});
