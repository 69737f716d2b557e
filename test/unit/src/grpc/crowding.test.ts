// @slow
/** Connections that are not in use stay open, unless they take the room of others. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { issueSelfSigned } from "../../../../src/x509/authority.ts";
import { until } from "../../../support/tools.ts";
import { type EchoServer, startEcho } from "./support/echo-server.ts";

const HOST = "127.0.0.1";
const WAIT_MS = 20_000;
const LIMITS = { connectionsMax: 4, crowdedIdleMs: 100 };
const { key, certificate: cert } = issueSelfSigned({
  notBefore: new Date(Date.now() - 1e6),
  notAfter: new Date(Date.now() + 1e6),
  commonName: "server",
  names: [HOST],
  uses: ["authority", "server"],
});

it("a client has five minutes to begin, and ten seconds for TLS or in a crowded server", () => {
  assert.equal(defaultLimits.tlsHandshakeTimeoutMs, 10_000);
  assert.equal(defaultLimits.handshakeTimeoutMs, 300_000);
  assert.equal(defaultLimits.crowdedIdleMs, 10_000);
});

for (const [name, tls] of Object.entries({
  plaintext: null,
  TLS: { key, cert },
  "TLS and plaintext": { key, cert, allowPlaintext: true },
})) {
  describe(`a listener for ${name}`, () => {
    let echo: EchoServer;
    afterEach(async () => await echo.server.close());

    const silent = (): Socket =>
      connect(echo.port, HOST)
        .on("error", () => {})
        .resume();
    /** Sends a request, and waits for the first bytes of the reply. */
    async function ask(headers: string): Promise<Socket> {
      const socket =
        tls === null ? silent() : connectTls({ port: echo.port, host: HOST, ca: cert });
      socket.on("error", () => {}).write(`POST /a HTTP/1.1\r\nhost: x\r\n${headers}\r\n`);
      await once(socket, "data");
      return socket;
    }

    for (const [kind, open] of Object.entries({ silent, idle: () => ask("") })) {
      it(`closes ${kind} connections only near its limit, and keeps running requests`, async () => {
        echo = await startEcho(LIMITS, tls);
        const { counters } = echo.server;
        const running = () => ask("expect: 100-continue\r\ncontent-length: 1\r\n");
        const busy = [await running(), await running()];
        const unused = await open();
        await sleep(3 * LIMITS.crowdedIdleMs);
        assert.equal(unused.closed, false);
        await until("the end of the unused connection", WAIT_MS, () => {
          // The connection that crowds the server may be the first to go.
          if (counters.connections < LIMITS.connectionsMax) silent();
          return unused.closed;
        });
        for (const socket of busy) {
          socket.write("1");
          assert.match(String(await once(socket, "data")), /^HTTP\/1.1 200 /);
        }
      });
    }
  });
}
