// @slow
/** Which open connections a reload of the TLS files closes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { duplexPair } from "node:stream";
import { afterEach, beforeEach, describe, it } from "node:test";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import type { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { CertificateAuthority, type KeyPair } from "../../../../../src/x509/authority.ts";
import { encodePem } from "../../../../../src/x509/pem.ts";
import { issueRevocationList } from "../../../../../src/x509/revocation-list.ts";
import { issue, newAuthority } from "../../../../support/tls.ts";
import { until } from "../../../../support/tools.ts";
import { HOUR_MS, Scene } from "./fixture.ts";

const WAIT_MS = 60_000;

let scene: Scene;
beforeEach(() => {
  scene = new Scene();
  revoke();
});
afterEach(() => scene.close());

function revoke(...serials: readonly bigint[]): void {
  const later = new Date(Date.now() + HOUR_MS);
  const list = issueRevocationList(scene.pki.authority, serials, 1n, new Date(), later);
  scene.pki.replace("crl", list);
}

function pairOf(authority: CertificateAuthority): KeyPair {
  return issue(authority, { commonName: "x", names: ["127.0.0.1"], uses: ["server", "client"] });
}

/** A pair from a new intermediate CA below `root`. Its certificate is followed by that CA's. */
function pairBelow(root: CertificateAuthority): KeyPair & { readonly issuer: KeyPair } {
  const issuer = issue(root, { commonName: "issuer", uses: ["authority"] });
  const pair = pairOf(new CertificateAuthority(issuer.certificate, issuer.key));
  return { ...pair, certificate: pair.certificate + issuer.certificate, issuer };
}

/** Starts a connection that reads everything and ignores it, as it does a GOAWAY. */
function dial(port: number, pair: KeyPair, more: ConnectionOptions = {}): TLSSocket {
  const { certificate: cert, key } = pair;
  const socket = connect({
    host: "127.0.0.1",
    port,
    cert,
    key,
    rejectUnauthorized: false,
    ...more,
  });
  scene.open.push({ close: () => socket.destroy() });
  return socket.on("error", () => {}).resume();
}

/** Resolves with whether the connection answers an HTTP request. */
function isServed(socket: TLSSocket): Promise<boolean> {
  if (socket.destroyed) return Promise.resolve(false);
  socket.write("GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
  return new Promise((resolve) => {
    socket.once("data", () => resolve(true));
    for (const event of ["end", "close"]) socket.once(event, () => resolve(false));
  });
}

async function served(port: number, pair: KeyPair): Promise<TLSSocket> {
  const socket = dial(port, pair);
  assert.ok(await isServed(socket));
  return socket;
}

async function reloaded(credentials: Credentials, change: () => void): Promise<void> {
  const { reloads } = credentials;
  change();
  await until("the reload", WAIT_MS, () => credentials.reloads > reloads);
}

function closings(): number {
  return scene.lines.filter(({ message }) => message === "closing a TLS connection").length;
}

async function listening(side: "client" | "peer"): Promise<[Credentials, number]> {
  const flag = `--${side}-crl-file=${scene.pki.path("crl")}`;
  const settings = side === "client" ? scene.clientSettings(flag) : scene.peerSettings(flag);
  const credentials = await scene.opened(settings);
  return [credentials, (await scene.listen(credentials)).port];
}

describe("a client's open connection", () => {
  it("is closed if its certificate or an intermediate CA is revoked, while others stay", async () => {
    const [credentials, port] = await listening("client");
    const [direct, below] = [pairOf(scene.pki.authority), pairBelow(scene.pki.authority)];
    const revoked = [await served(port, direct), await served(port, below)];
    const other = await served(port, scene.pki.client);
    await reloaded(credentials, () => revoke(direct.serial, below.issuer.serial));
    for (const socket of revoked) assert.equal(await isServed(socket), false);
    assert.ok(await isServed(other));
    assert.ok(scene.logged(/closing.*"client".*127\.0\.0\.1:\d+.*serial \w+ is revoked/));
  });

  it("is closed if its CA is removed, even that of the member's own certificate, while others stay", async () => {
    const next = newAuthority("next");
    scene.pki.writeTrusted(scene.pki.trusted + next.certificate);
    const credentials = await scene.opened(scene.clientSettings());
    const { port } = await scene.listen(credentials);
    const old = [scene.pki.client, pairBelow(scene.pki.authority)];
    const leaving = await Promise.all(old.map((pair) => served(port, pair)));
    const staying = await served(port, pairBelow(next));
    await reloaded(credentials, () => scene.pki.writeTrusted(next.certificate));
    assert.equal(closings(), 2);
    await until("the end", WAIT_MS, () => leaving.every(({ destroyed }) => destroyed));
    assert.ok(await isServed(staying));
    await reloaded(credentials, () => scene.pki.writeTrusted(scene.pki.authority.certificate));
    await served(port, scene.pki.client);
  });

  it("appears in the log a limited number of times", async () => {
    const [credentials, port] = await listening("client");
    const sockets = await Promise.all(
      Array.from({ length: 32 }, () => served(port, scene.pki.client)),
    );
    await reloaded(credentials, () => revoke(scene.pki.client.serial));
    for (const socket of sockets) assert.equal(await isServed(socket), false);
    assert.equal(closings(), 30);
  });
});

describe("a file that is half written", () => {
  const isReported = () => scene.logged(/keeping the old ones.*ends in the middle of a PEM block/);

  it("does not remove the CA of a peer", async () => {
    const other = newAuthority("other");
    scene.pki.writeTrusted(scene.pki.trusted + other.certificate);
    const [credentials, port] = await listening("peer");
    scene.pki.writeTrusted(scene.pki.trusted.slice(0, -100));
    await until("the reload", WAIT_MS, () => credentials.reloads + credentials.failures > 0);
    await served(port, pairOf(other));
    assert.ok(isReported());
  });

  it("does not lift a revocation", async () => {
    const { authority, client } = scene.pki;
    const later = new Date(Date.now() + HOUR_MS);
    const lists = [[], [client.serial]]
      .map((serials) => issueRevocationList(authority, serials, 1n, new Date(), later))
      .map((der) => encodePem("X509 CRL", der))
      .join("");
    scene.pki.replace("crl", lists);
    const [credentials, port] = await listening("client");
    scene.pki.replace("crl", lists.slice(0, -100));
    await until("the reload", WAIT_MS, () => credentials.reloads + credentials.failures > 0);
    assert.equal(await isServed(dial(port, client)), false);
    assert.ok(isReported());
  });
});

describe("an open connection", () => {
  for (const side of ["client", "peer"] as const) {
    it(`of a ${side} stays at a reload after its certificate has expired`, async ({ mock }) => {
      const [credentials, port] = await listening(side);
      const notAfter = new Date(Date.now() + HOUR_MS);
      const pair = issue(scene.pki.authority, { commonName: "x", uses: ["client"], notAfter });
      const socket = await served(port, pair);
      mock.timers.enable({ apis: ["Date"], now: Date.now() + 2 * HOUR_MS });
      await reloaded(credentials, () => revoke(5n));
      assert.equal(closings(), 0);
      assert.ok(await isServed(socket));
    });
  }

  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    it(`cannot be resumed with ${maxVersion} once its CA is removed`, async () => {
      const [credentials, port] = await listening("client");
      const first = dial(port, scene.pki.client, { maxVersion });
      const [session] = (await once(first, "session")) as [Buffer];
      await reloaded(credentials, () => scene.pki.writeTrusted(newAuthority("next").certificate));
      assert.equal(await isServed(dial(port, scene.pki.client, { maxVersion, session })), false);
    });
  }
});

describe("a peer's open connection", () => {
  it("is closed in both directions if its certificate is revoked", async () => {
    const [, otherPort] = await listening("peer");
    const old = scene.pki.peer;
    const [credentials, port] = await listening("peer");
    const incoming = await served(port, old);
    let isWarned = false;
    const tcp = connectTcp(otherPort, "127.0.0.1");
    const outgoing = await credentials.connect("127.0.0.1", tcp, () => (isWarned = true));
    await reloaded(credentials, () => revoke(old.serial));
    assert.ok(isWarned);
    await until("both ends", WAIT_MS, () => incoming.destroyed && outgoing.destroyed);
  });

  it("is closed for a removed CA only once the member's own certificate is from another", async () => {
    const next = newAuthority("next");
    scene.pki.writeTrusted(scene.pki.trusted + next.certificate);
    const [credentials, port] = await listening("peer");
    const old = pairBelow(scene.pki.authority);
    // A certificate of the new CA that has not signed the leaf proves nothing.
    const padded = { ...old, certificate: old.certificate + pairBelow(next).issuer.certificate };
    const leaving = [await served(port, old), await served(port, padded)];
    const staying = await served(port, pairBelow(next));
    await reloaded(credentials, () => scene.pki.writeTrusted(next.certificate));
    assert.equal(closings(), 0);
    await reloaded(credentials, () => scene.pki.write("peer", pairBelow(next)));
    assert.equal(closings(), 2);
    await until("the end", WAIT_MS, () => leaving.every(({ destroyed }) => destroyed));
    assert.ok(await isServed(staying));
    assert.ok(scene.logged(/closing.*"peer".*its CA is no longer trusted/));
  });

  it("stays if its intermediate CA is trusted instead of the root", async () => {
    const pair = pairBelow(scene.pki.authority);
    scene.pki.write("peer", pair);
    const [credentials, port] = await listening("peer");
    await served(port, pair);
    await reloaded(credentials, () => scene.pki.writeTrusted(pair.issuer.certificate));
    assert.ok(credentials.material.trustsItself);
    assert.equal(closings(), 0);
  });
});

for (const side of ["client", "peer"] as const)
  it(`a ${side} is rejected if its handshake began before its CA was removed`, async () => {
    const [old, next] = [scene.pki.peer, newAuthority("next")];
    scene.pki.writeTrusted(scene.pki.trusted + next.certificate);
    scene.pki.write("peer", pairOf(next));
    const [credentials, port] = await listening(side);
    // The client gets the server's half of the handshake only after the reload.
    const [near, far] = duplexPair();
    const tcp = far.pipe(connectTcp(port, "127.0.0.1")).on("error", () => near.destroy());
    const socket = dial(port, old, { socket: near });
    await once(tcp, "readable");
    await reloaded(credentials, () => scene.pki.writeTrusted(next.certificate));
    tcp.pipe(far);
    assert.equal(await isServed(socket), false);
    assert.ok(scene.logged(/rejected.*its CA is no longer trusted/));
  });
