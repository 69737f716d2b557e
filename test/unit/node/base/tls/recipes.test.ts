// @slow
/** Certificates from common recipes, at each end of each kind of connection. `test/conformance` gives the same ones to etcd. */
import assert from "node:assert/strict";
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { after, afterEach, beforeEach, describe, it } from "node:test";
import { createServer } from "node:tls";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client, Metadata, status } from "@grpc/grpc-js";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { peerConnector } from "../../../../../node/replica/peer/dialer.ts";
import { openTls, requirePeerCertificates } from "../../../../../node/server/boot/open-tls.ts";
import { readCredentials, type TlsOptions } from "../../../../../src/client/tls.ts";
import type { Members } from "../../../../../src/state-machine/members.ts";
import {
  ACCEPTED,
  type Files,
  type Made,
  REJECTED,
  rsaKey,
  TO_REISSUE,
  Workshop,
} from "../../../../support/certificate-recipes.ts";
import { CertificateAuthority } from "../../../../../src/x509/authority.ts";
import { issueRevocationList } from "../../../../../src/x509/revocation-list.ts";
import { until } from "../../../../support/tools.ts";
import { HOUR_MS, Scene, URLS } from "./fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-recipes-"));
after(() => rmSync(folder, { recursive: true }));
const shop = new Workshop(folder);

let scene: Scene;
beforeEach(() => (scene = new Scene()));
afterEach(() => scene.close());

/** The other end shows whatever it is given. */
const ANYTHING = { ciphers: "DEFAULT:@SECLEVEL=0", rejectUnauthorized: false } as const;

function install({ cert, key, ca }: Files): void {
  scene.pki.replace("peer.pem", cert);
  scene.pki.replace("peer.key", key);
  scene.pki.replace("ca.pem", ca);
}

/** The user that a member takes from this certificate; null if it closes the connection. */
function userAt(url: string, { cert, key }: Files): Promise<string | null> {
  return new Promise((resolve) => {
    const options = { ...ANYTHING, cert, key, agent: false };
    get(url, options, (response) => resolve(text(response))).on("error", () => resolve(null));
  });
}

/** Starts a server that trusts the root and the CA of `files`, and has a list in which `issuer` revokes the serial 4711. */
async function servedWithList(issuer: Made, files: Files): Promise<string> {
  const [now, later] = [new Date(), new Date(Date.now() + HOUR_MS)];
  const authority = new CertificateAuthority(issuer.cert, issuer.key);
  scene.pki.replace("crl", issueRevocationList(authority, [4711n], 1n, now, later));
  scene.pki.writeTrusted(shop.root.cert + files.ca);
  const settings = scene.clientSettings(`--client-crl-file=${scene.pki.path("crl")}`);
  return await scene.served(await scene.opened(settings));
}

/** Why the client library does not connect; null if it does. */
async function libraryError(url: string, tls: TlsOptions, name?: string): Promise<string | null> {
  const named = name === undefined ? {} : { "grpc.ssl_target_name_override": name };
  const client = new Client(new URL(url).host, readCredentials(tls), named);
  scene.open.push(client);
  return await new Promise((resolve) => {
    const empty = (): Buffer => Buffer.alloc(0);
    client.makeUnaryRequest("/a/b", empty, empty, null, new Metadata(), (error) =>
      resolve(error?.code === status.UNIMPLEMENTED ? null : String(error?.details)),
    );
  });
}

async function serverWith({ cert, key }: Files): Promise<string> {
  const server = createServer({ ...ANYTHING, cert, key }, (socket) => socket.on("error", () => {}));
  scene.open.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe("a certificate that etcd accepts is accepted by members and the library", () => {
  for (const [what, recipe] of Object.entries(ACCEPTED)) {
    it(`with ${what}`, async () => {
      const files = recipe(shop);
      install(files);
      const credentials = await scene.opened(scene.peerSettings());
      const url = await scene.served(credentials);
      assert.equal(`CN=${await userAt(url, files)}`, new X509Certificate(files.cert).subject);
      (await peerConnector(credentials)([url])).destroy();
      assert.equal(await libraryError(url, files), null);
      assert.ok(!scene.logged(/reissue|trust that CA/));
    });
  }
});

describe("a certificate is rejected by members and the library, with the reason,", () => {
  for (const [what, [recipe, reason]] of Object.entries({ ...REJECTED, ...TO_REISSUE })) {
    it(`with ${what}`, async () => {
      const files = recipe(shop);
      scene.pki.writeTrusted(scene.pki.trusted + files.ca);
      const credentials = await scene.opened(scene.peerSettings());
      assert.equal(await userAt(await scene.served(credentials), files), null);
      await until("the log line", 10_000, () => scene.logged(/rejected a TLS connection/));
      assert.match(JSON.stringify(scene.lines.at(-1)), reason);
      const url = await serverWith(files);
      await assert.rejects(peerConnector(credentials)([url]), reason);
      assert.match(String(await libraryError(url, { ca: files.ca })), reason);
    });
  }
});

describe("a member tries its own certificates", () => {
  const forClients = ["subjectAltName=IP:127.0.0.1", "extendedKeyUsage=clientAuth"];

  it("and warns of an issuer that it does not trust, which others may", async () => {
    install({ ...shop.member(), ca: scene.pki.trusted });
    const { flaws } = await scene.opened(scene.peerSettings());
    assert.deepEqual(new Set(flaws.map(({ fails }) => fails)), new Set(["sameTrust"]));
    assert.ok(scene.logged(/--peer-cert-file=\S+ the certificate 'CN=member' is from 'CN=root'/));
  });

  it("and keeps them if the new ones would be rejected", async () => {
    install(shop.member());
    const credentials = await scene.opened(scene.peerSettings());
    credentials.hosts = () => ["127.0.0.1"];
    const url = await scene.served(credentials);
    for (const [extensions, reason] of [
      [forClients, /keeping the old ones.*with serverAuth/],
      [["subjectAltName=DNS:elsewhere"], /keeping the old ones.*with 127.0.0.1 in its subjectAlt/],
    ] as const) {
      install(shop.member([], { extensions }));
      await until("the error in the log", 30_000, () => scene.logged(reason));
      (await peerConnector(credentials)([url])).destroy();
    }
    assert.equal(credentials.reloads, 0);
    credentials.hosts = () => ["elsewhere"];
    scene.pki.writeTrusted(shop.root.cert);
    await until("the reload", 30_000, () => credentials.reloads === 1);
  });

  it("and starts despite an expired CA, or without clientAuth if it has served", async () => {
    const start = async (files: Files, clientUrls: readonly string[]): Promise<void> => {
      install(files);
      const list = [1n, 2n].map((id) => ({
        id,
        peerUrls: [`https://127.0.0.1:${id}`],
        clientUrls,
      }));
      const members = { list: () => list, get: () => list[0] } as unknown as Members;
      const peer = await scene.opened(scene.peerSettings());
      requirePeerCertificates(peer, loadConfig([], {}), 1n, () => members);
    };
    await start(shop.below({ days: -1 }), []);
    const forServers = shop.member([], {
      extensions: ["subjectAltName=IP:127.0.0.1", "extendedKeyUsage=serverAuth"],
    });
    await assert.rejects(start(forServers, []), /reissue it with clientAuth/);
    await start(forServers, ["https://127.0.0.1:3"]);
  });

  it("but gives up a CA of which an expired twin remains", async () => {
    const rest = shop.authority({ key: shop.root.key, days: -1 }).cert + scene.pki.trusted;
    install({ ...shop.member(), ca: rest + shop.root.cert });
    const credentials = await scene.opened(scene.peerSettings());
    scene.pki.writeTrusted(rest);
    await until("the reload", 30_000, () => credentials.reloads === 1);
  });

  it("but gives up a CA that was removed, even its own", async () => {
    const credentials = await scene.opened(scene.peerSettings());
    scene.pki.writeTrusted(shop.root.cert);
    await until("the reload", 30_000, () => credentials.reloads === 1);
  });

  it("and does not start if no client could connect, unless it also serves plaintext", async () => {
    const open = async (...flags: string[]): Promise<void> => {
      const config = loadConfig([...URLS, ...scene.pki.flags.slice(0, 3), ...flags], {});
      (await openTls(config, scene.logger)).close();
    };
    const onlyRsa = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    await assert.rejects(
      open(onlyRsa, "--tls-max-version=TLS1.2"),
      /no client could connect: --cert-file=\S+ no handshake succeeds with it \(no shared cipher/,
    );
    scene.pki.writeTrusted(shop.authority({ key: rsaKey(1024) }).cert);
    await assert.rejects(
      open(),
      /--trusted-ca-file=\S+ the CA has an RSA key of 1024 bits: reissue/,
    );
    await open("--client-allow-plaintext");
  });
});

describe("a certificate that only Go's rules accept", () => {
  it("must still be for the host", async () => {
    const extensions = ["subjectAltName=DNS:kv.example.org", "nsCertType=email"];
    const files = shop.member([], { extensions });
    install(files);
    const credentials = await scene.opened(
      scene.peerSettings("--peer-skip-client-san-verification"),
    );
    const url = await scene.served(credentials);
    await assert.rejects(peerConnector(credentials)([url]), /is not for 127.0.0.1, but for DNS:kv/);
    assert.match(String(await libraryError(url, files)), /does not match/);
    assert.match(String(await libraryError(url, files, "other.example.org")), /does not match/);
    assert.match(String(await libraryError(url, { ...files, serverName: ["a"] })), /none of a/);
    assert.equal(await libraryError(url, files, "kv.example.org"), null);
  });

  it("must have the host in its alternative names, without a partial wildcard", async () => {
    const subject = "kv.example.org";
    for (const names of [[], ["subjectAltName=DNS:k*.example.org"]]) {
      const files = shop.member([], { subject, extensions: [...names, "nsCertType=email"] });
      install(files);
      const url = await scene.served(
        await scene.opened(scene.peerSettings("--peer-skip-client-san-verification")),
      );
      assert.notEqual(await libraryError(url, files, subject), null);
      assert.notEqual(await libraryError(url, { ...files, serverName: [subject] }), null);
    }
  });

  it("may be for a name that the URL ends with a dot", async () => {
    install(shop.member(["nsCertType=email"]));
    const credentials = await scene.opened(scene.peerSettings());
    const { port } = await scene.listen(credentials);
    (await credentials.connect("localhost.", connect(port, "127.0.0.1"))).destroy();
  });

  it("is rejected once its CA is no longer trusted", async () => {
    const files = shop.member(["nsCertType=email"]);
    scene.pki.writeTrusted(scene.pki.trusted + files.ca);
    const url = await scene.served(await scene.opened(scene.clientSettings()));
    assert.equal(await userAt(url, files), "member");
    scene.pki.writeTrusted(scene.pki.authority.certificate);
    await until("the rejection", 20_000, async () => (await userAt(url, files)) === null);
  });
});

describe("a client below a revoked intermediate CA is rejected", () => {
  const upper = shop.authority({ subject: "upper", by: shop.root, serial: 4711 });
  const lower = shop.authority({ subject: "lower", by: upper });
  const cases = [
    ["if its chain is in order", [], lower.cert + upper.cert],
    ["if its chain is out of order", [], upper.cert + lower.cert],
    ["if only Go's rules accept its chain", ["nsCertType=email"], lower.cert + upper.cert],
  ] as const;
  for (const [what, more, chain] of cases) {
    it(what, async () => {
      const own = shop.member(more, { by: lower });
      const [now, later] = [new Date(), new Date(Date.now() + HOUR_MS)];
      scene.pki.replace("crl", issueRevocationList(scene.pki.authority, [4711n], 1n, now, later));
      scene.pki.writeTrusted(shop.root.cert);
      const settings = scene.clientSettings(`--client-crl-file=${scene.pki.path("crl")}`);
      const url = await scene.served(await scene.opened(settings));
      assert.equal(await userAt(url, { ...own, cert: own.cert + chain }), null);
      assert.ok(scene.logged(/serial 1267 is revoked/));
    });
  }
});

describe("a client that OpenSSL accepts", () => {
  it("is rejected for a CA on a curve that Node.js cannot describe", async () => {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "brainpoolP256r1" });
    const files = shop.below({
      key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    });
    scene.pki.writeTrusted(files.ca);
    assert.equal(
      await userAt(await scene.served(await scene.opened(scene.clientSettings())), files),
      null,
    );
    await until("the log line", 10_000, () => scene.logged(/key of type brainpoolP256r1: reissue/));
  });

  it("is rejected if a trusted CA above it is revoked", async () => {
    const files = shop.member([], {
      by: shop.authority({ subject: "issuer", by: shop.root, serial: 4711 }),
    });
    assert.equal(await userAt(await servedWithList(shop.root, files), files), null);
    assert.ok(scene.logged(/serial 1267 is revoked/));
  });

  // With `nsCertType=email`, OpenSSL rejects the chain, and Quorate's own rules accept it.
  for (const more of [[], ["nsCertType=email"]]) {
    it(`is served if a trusted CA above it has the serial of a revoked client (${more.join()})`, async () => {
      const by = shop.authority({ subject: "issuer", by: shop.root, serial: 4711 });
      const [revoked, other] = [shop.member(more, { by, serial: 4711 }), shop.member(more, { by })];
      const url = await servedWithList(by, other);
      assert.deepEqual([await userAt(url, revoked), await userAt(url, other)], [null, "member"]);
    });
  }
});

// Last, since the limit holds for the whole process.
describe("after many rejected chains", () => {
  it("a member reads no more intermediate CAs, and still accepts those that it knows", async () => {
    const known = shop.below({}, ["nsCertType=email"]);
    scene.pki.writeTrusted(shop.root.cert);
    const url = await scene.served(await scene.opened(scene.clientSettings()));
    assert.equal(await userAt(url, known), "member");
    const stranger = shop.member([], { by: shop.authority() });
    const long = { ...stranger, cert: stranger.cert + stranger.ca.repeat(200) };
    for (let i = 0; i < 40; i++) assert.equal(await userAt(url, long), null);
    assert.equal(await userAt(url, shop.below({}, ["nsCertType=email"])), null);
    for (const files of [known, shop.below({}), shop.member(["nsCertType=email"])])
      assert.equal(await userAt(url, files), "member");
  });
});
