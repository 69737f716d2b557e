// @slow
/** Which clients and peers a member accepts, by their certificates. */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { promisify } from "node:util";
import { Client, connectivityState } from "@grpc/grpc-js";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { peerDialer } from "../../../../../node/replica/peer/dialer.ts";
import type { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { withOwnCertificate } from "../../../../../node/base/tls/self-signed.ts";
import { readCredentials } from "../../../../../src/client/tls.ts";
import { CertificateAuthority } from "../../../../../src/x509/authority.ts";
import { issue, newAuthority } from "../../../../support/tls.ts";
import { until } from "../../../../support/tools.ts";
import { HOUR_MS, PEER_URLS, Scene } from "./fixture.ts";
import { issueRevocationList } from "../../../../../src/x509/revocation-list.ts";

let scene: Scene;
beforeEach(() => (scene = new Scene()));
afterEach(() => scene.close());

describe("a client", () => {
  it("is rejected once its certificate, or one above it, is revoked", async () => {
    const later = new Date(Date.now() + HOUR_MS);
    const list = (number: bigint, ...serials: bigint[]): void =>
      scene.pki.replace(
        "crl",
        issueRevocationList(scene.pki.authority, serials, number, new Date(), later),
      );
    list(1n);
    const credentials = await scene.opened(
      scene.clientSettings(`--client-crl-file=${scene.pki.path("crl")}`),
    );
    const url = await scene.served(credentials);
    assert.equal(await scene.asked(url), "client");
    list(2n, 5n, scene.pki.client.serial);
    await until("the refusal", 5_000, async () => (await scene.asked(url)) !== "client");
    assert.ok(scene.logged(/rejected.*127\.0\.0\.1:\d+.*serial \w+ is revoked/));
    list(3n);
    await until("mercy", 5_000, async () => (await scene.asked(url)) === "client");
    const root = (await scene.opened(scene.clientSettings())).settings;
    assert.equal(root.revocations, null);
  });

  it("needs one of the allowed common names", async () => {
    const url = await scene.served(
      await scene.opened(scene.clientSettings("--client-cert-allowed-cn=other,client")),
    );
    assert.equal(await scene.asked(url), "client");
    const strict = await scene.served(
      await scene.opened(scene.clientSettings("--client-cert-allowed-cn=other")),
    );
    assert.match(await scene.asked(strict), /Error/);
    assert.ok(scene.logged(/not have an allowed common name/));
  });

  it("needs a certificate for one of the allowed host names, where the common name does not count", async () => {
    const url = await scene.served(
      await scene.opened(scene.clientSettings("--client-cert-allowed-hostname=client,a.b.example")),
    );
    assert.match(await scene.asked(url), /Error/);
    assert.ok(scene.logged(/not valid for any allowed host name/));
    scene.pki.client = issue(scene.pki.authority, {
      commonName: "star",
      names: ["*.b.example"],
      uses: ["client"],
    });
    assert.equal(await scene.asked(url), "star");
    scene.pki.client = issue(scene.pki.authority, {
      commonName: "deep",
      names: ["*.example"],
      uses: ["client"],
    });
    assert.match(await scene.asked(url), /Error/);
  });

  it("needs a certificate of a trusted CA, for clients, that has not expired", async () => {
    const credentials = await scene.opened(scene.clientSettings());
    const url = await scene.served(credentials);
    const own = scene.pki.client;
    const stranger = newAuthority("stranger");
    const orders = [
      issue(stranger, { commonName: "x", uses: ["client"] }),
      issue(scene.pki.authority, { commonName: "x", uses: ["server"] }),
      issue(scene.pki.authority, {
        commonName: "x",
        uses: ["client"],
        notAfter: new Date(Date.now() - 1000),
      }),
    ];
    for (const pair of orders) {
      scene.pki.client = pair;
      assert.match(await scene.asked(url), /Error/);
    }
    scene.pki.client = own;
    assert.equal(await scene.asked(url), "client");
    assert.equal(credentials.rejectedConnections, 3);
    assert.ok(scene.logged(/INVALID_PURPOSE/) && scene.logged(/CERT_HAS_EXPIRED/));
  });

  it("appears in the log only a limited number of times", async () => {
    const credentials = await scene.opened(scene.clientSettings("--client-cert-allowed-cn=other"));
    const url = await scene.served(credentials);
    for (let at = 0; at < 40; at++) await scene.asked(url);
    assert.equal(credentials.rejectedConnections, 40);
    assert.equal(scene.lines.filter(({ message }) => message.startsWith("rejected")).length, 30);
  });
});

describe("a peer", () => {
  const peers: readonly [string, readonly string[], readonly string[], RegExp][] = [
    ["from an address that its certificate names", ["127.0.0.1"], [], /^client$/],
    ["whose certificate names no address", [], [], /^client$/],
    ["whose host name leads to its address", ["localhost"], [], /^client$/],
    ["from an address that its certificate does not name", ["10.1.2.3"], [], /Error/],
    ["whose host name leads elsewhere", ["nowhere.invalid"], [], /Error/],
    [
      "from anywhere, if the check is skipped",
      ["10.1.2.3"],
      ["--peer-skip-client-san-verification"],
      /^client$/,
    ],
  ];
  for (const [what, names, flags, expected] of peers) {
    it(`${expected.test("client") ? "may come" : "is refused"} ${what}`, async () => {
      scene.pki.client = issue(scene.pki.authority, {
        commonName: "client",
        names,
        uses: ["client"],
      });
      const url = await scene.served(await scene.opened(scene.peerSettings(...flags)));
      assert.match(await scene.asked(url), expected);
    });
  }

  it("may come if one of its host names leads to its address, and other lookups hang", async ({
    mock,
  }) => {
    const hanging = Promise.withResolvers<never[]>();
    const here = [{ address: "127.0.0.1", family: 4 }];
    mock.method(dns, "reverse", () => hanging.promise);
    mock.method(dns, "lookup", async (name: string) =>
      name === "lost.test" ? await hanging.promise : here,
    );
    const names = ["lost.test", "living.test"];
    scene.pki.client = issue(scene.pki.authority, {
      commonName: "client",
      names,
      uses: ["client"],
    });
    const url = await scene.served(await scene.opened(scene.peerSettings()));
    assert.equal(await scene.asked(url), "client");
    hanging.resolve([]);
  });
});

/** Connects to `url` with these credentials. Returns whether that succeeds. */
async function dialed(credentials: Credentials, url: string): Promise<"ready" | "refused"> {
  const client = peerDialer(credentials)([url]);
  const channel = client.getChannel();
  try {
    for (;;) {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) return "ready";
      if (state === connectivityState.TRANSIENT_FAILURE) return "refused";
      await new Promise<void>((resolve, reject) =>
        channel.watchConnectivityState(state, Date.now() + 5_000, (error) =>
          error === undefined ? resolve() : reject(error),
        ),
      );
    }
  } finally {
    client.close();
  }
}

describe("a member that connects to others", () => {
  it("accepts certificates of a trusted CA for the name in the URL", async () => {
    const credentials = await scene.opened(scene.peerSettings());
    const url = await scene.served(credentials);
    assert.equal(await dialed(credentials, url), "ready");
    assert.equal(await dialed(credentials, url.replace("127.0.0.1", "localhost")), "ready");
    scene.pki.write(
      "peer",
      issue(scene.pki.authority, {
        commonName: "127.0.0.1",
        names: ["other"],
        uses: ["server", "client"],
      }),
    );
    const misnamed = await scene.opened(scene.peerSettings("--peer-skip-client-san-verification"));
    assert.equal(await dialed(credentials, await scene.served(misnamed)), "refused");
    scene.pki.write(
      "peer",
      issue(newAuthority("stranger"), {
        commonName: "p",
        names: ["127.0.0.1"],
        uses: ["server", "client"],
      }),
    );
    assert.equal(
      await dialed(credentials, await scene.served(await scene.opened(scene.peerSettings()))),
      "refused",
    );
  });

  it("may trust a CA without the one that signed it, as clients may", async () => {
    const above = issue(scene.pki.authority, { commonName: "issuer", uses: ["authority"] });
    scene.pki.authority = new CertificateAuthority(above.certificate, above.key);
    scene.pki.writeTrusted(above.certificate);
    scene.pki.renew();
    const peers = await scene.opened(scene.peerSettings());
    assert.equal(await dialed(peers, await scene.served(peers)), "ready");
    const url = await scene.served(await scene.opened(scene.clientSettings()));
    const { certificate: cert, key } = scene.pki.client;
    const secure = readCredentials({ ca: above.certificate, cert, key });
    const client = new Client(url.replace("https://", ""), secure);
    scene.open.push(client);
    await promisify(client.waitForReady.bind(client))(Date.now() + 3_000);
  });

  it("may expect one of several names in a certificate, and none else", async () => {
    const url = await scene.served(await scene.opened(scene.clientSettings()));
    const { certificate: cert, key } = scene.pki.client;
    const ca = scene.pki.authority.certificate;
    const connected = async (serverName: readonly string[]): Promise<void> => {
      const secure = readCredentials({ ca, cert, key, serverName });
      const client = new Client(url.replace("https://", ""), secure);
      scene.open.push(client);
      await promisify(client.waitForReady.bind(client))(Date.now() + 3_000);
    };
    await connected(["kv.example.com", "localhost"]);
    await connected(["kv.example.com", "127.0.0.1"]);
    await assert.rejects(connected(["kv.example.com", "10.0.0.7"]));
  });

  it("uses the current files for each connection", async () => {
    const credentials = await scene.opened(scene.peerSettings());
    const dial = peerDialer(credentials);
    const client = dial([await scene.served(credentials)]);
    scene.open.push(client);
    const next = newAuthority("next");
    scene.pki.authority = next;
    scene.pki.writeTrusted(next.certificate);
    scene.pki.renew();
    await until("the reload", 5_000, () => credentials.reloads > 0);
    await new Promise<void>((resolve, reject) =>
      client.waitForReady(Date.now() + 3_000, (error) =>
        error === undefined ? resolve() : reject(error),
      ),
    );
  });

  it("rejects certificates that are revoked, or have no allowed name", async () => {
    const plain = await scene.opened(scene.peerSettings());
    const url = await scene.served(plain);
    scene.pki.replace(
      "crl",
      issueRevocationList(
        scene.pki.authority,
        [scene.pki.peer.serial],
        1n,
        new Date(),
        new Date(Date.now() + HOUR_MS),
      ),
    );
    const listed = await scene.opened(
      scene.peerSettings(`--peer-crl-file=${scene.pki.path("crl")}`),
    );
    assert.equal(await dialed(listed, url), "refused");
    assert.equal(
      await dialed(await scene.opened(scene.peerSettings("--peer-cert-allowed-cn=peer")), url),
      "ready",
    );
    assert.equal(
      await dialed(await scene.opened(scene.peerSettings("--peer-cert-allowed-cn=x")), url),
      "refused",
    );
  });

  it("accepts self-signed certificates with --peer-auto-tls", async () => {
    const settings = loadConfig([...PEER_URLS, "--peer-auto-tls"], {}).peerTls;
    const own = await withOwnCertificate(
      settings,
      join(scene.folder, "a"),
      scene.logger,
      new Date(),
    );
    const other = await withOwnCertificate(
      settings,
      join(scene.folder, "b"),
      scene.logger,
      new Date(),
    );
    assert.equal(
      await dialed(await scene.opened(own), await scene.served(await scene.opened(other))),
      "ready",
    );
    const strict = await scene.opened(scene.peerSettings());
    assert.equal(await dialed(strict, await scene.served(await scene.opened(other))), "refused");
  });
});
