/** Plaintext connections to TLS listeners: counted, and logged once for each host. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { PlaintextUse } from "../../../../../node/base/tls/plaintext.ts";
import { until } from "../../../../support/tools.ts";
import { RawClient } from "../../../../support/raw-client.ts";
import { Scene } from "./fixture.ts";

let scene: Scene;
beforeEach(() => (scene = new Scene()));
afterEach(() => scene.close());

describe("connections without TLS", () => {
  it("are counted for HTTP/1.1 and HTTP/2, unlike those with TLS", async () => {
    const credentials = await scene.opened(scene.clientSettings("--client-allow-plaintext"));
    const { server, port } = await scene.listen(credentials);
    const { plaintext } = credentials;
    const over1 = connect(port, "127.0.0.1");
    await once(over1, "connect");
    over1.write("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
    const [answer] = (await once(over1, "data")) as [Buffer];
    // Without TLS there is no certificate, so only a token can identify the client.
    assert.match(answer.toString(), /\r\nundefined$/);
    const over2 = await RawClient.open(port);
    await until("both", 15_000, () => plaintext.open === 2);
    assert.equal(await scene.asked(`https://127.0.0.1:${port}`), "client");
    assert.deepEqual([plaintext.open, plaintext.accepted], [2, 2]);
    over2.close();
    await until("the end of one", 15_000, () => plaintext.open === 1);
    over1.destroy();
    await until("the end of both", 15_000, () => plaintext.open === 0);
    const more = await RawClient.open(port);
    await until("a third", 15_000, () => plaintext.open === 1);
    await server.close();
    await until("the end of the third", 15_000, () => more.closed);
    assert.deepEqual([plaintext.open, plaintext.accepted], [0, 3]);
    assert.equal(credentials.rejectedConnections, 0);
  });

  it("are rejected, and counted as rejected, if plaintext is not allowed", async () => {
    const credentials = await scene.opened(scene.clientSettings());
    const { port } = await scene.listen(credentials);
    const socket: Socket = connect(port, "127.0.0.1");
    socket.on("error", () => {}).write("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
    socket.resume();
    await once(socket, "close");
    assert.deepEqual([credentials.plaintext.accepted, credentials.rejectedConnections], [0, 1]);
  });

  it("are logged once for each host, for a hundred hosts at most", () => {
    const use = new PlaintextUse("client", scene.logger);
    for (const port of [1, 2, 3]) use.begin(`[::1]:${port}`)();
    for (let at = 0; at < 200; at++) use.begin(`10.0.0.${at}:1`)();
    assert.equal(use.accepted, 203);
    assert.equal(scene.lines.length, 100);
    assert.deepEqual(scene.lines[0], {
      level: "info",
      message: "a host connected without TLS",
      fields: { side: "client", host: "[::1]" },
    });
  });
});
