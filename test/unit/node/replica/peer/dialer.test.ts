import assert from "node:assert/strict";
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { createServer } from "node:http2";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { describe, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { peerConnector, peerDialer } from "../../../../../node/replica/peer/dialer.ts";
import { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";

const NAME = "kv-0.peers.test";
/** Less than the 30 seconds for which grpc-js caches an address by default. */
const FOUND_MS_MAX = 20_000;

describe("a link to a member", () => {
  it("follows the member's name to another address", async (context) => {
    const [old, moved] = [createServer(), createServer()];
    for (const server of [old, moved]) server.on("error", () => {});
    old.listen(0, "127.0.0.1");
    await once(old, "listening");
    const address = old.address();
    assert.ok(address !== null && typeof address === "object");
    const { port } = address;
    moved.listen(port, "127.0.0.2");
    await once(moved, "listening");

    let place = "127.0.0.1";
    const lookup = dns.lookup.bind(dns);
    context.mock.method(dns, "lookup", async (name: string, ...rest: unknown[]) =>
      name === NAME
        ? [{ address: place, family: 4 }]
        : await Reflect.apply(lookup, dns, [name, ...rest]),
    );
    const tls = await Credentials.open(loadConfig([], {}).peerTls, silentLogger);
    const client = peerDialer(tls)([`http://${NAME}:${port}`]);
    try {
      const reached = once(old, "session");
      client.getChannel().getConnectivityState(true);
      const [session] = (await reached) as [{ destroy(): void }];

      place = "127.0.0.2";
      const found = once(moved, "session", { signal: AbortSignal.timeout(FOUND_MS_MAX) });
      old.close();
      session.destroy();
      const nudge = setInterval(() => client.getChannel().getConnectivityState(true), 100);
      try {
        await found;
      } finally {
        clearInterval(nudge);
      }
    } finally {
      client.close();
      tls.close();
      moved.close();
    }
  });

  it("tries all addresses of the name, and gives the reason of each", async (context) => {
    const server = createTcpServer((socket) => socket.destroy());
    await once(server.listen(0, "127.0.0.2"), "listening");
    const { port } = server.address() as AddressInfo;
    const addresses = [3, 2, 4].map((last) => ({ address: `127.0.0.${last}`, family: 4 }));
    context.mock.method(dns, "lookup", () => Promise.resolve(addresses));
    const tls = await Credentials.open(loadConfig([], {}).peerTls, silentLogger);
    context.after(() => tls.close());
    const connect = peerConnector(tls);
    try {
      (await connect([`http://${NAME}:${port}`])).destroy();
    } finally {
      server.close();
    }
    const message = /ECONNREFUSED 127.0.0.3.*ECONNREFUSED 127.0.0.2.*ECONNREFUSED 127.0.0.4/;
    await assert.rejects(connect([`http://${NAME}:${port}`]), { message });
  });
});
