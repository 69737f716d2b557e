// @slow
/** How clients, commands and other members reach a member: proxies, slow name servers and the forms of an endpoint. */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { pipeline } from "node:stream";
import { after, before, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";
import { loadConfig } from "../../../../node/base/config/config.ts";
import { peerConnector, peerDialer } from "../../../../node/replica/peer/dialer.ts";
import { Credentials } from "../../../../node/base/tls/credentials.ts";
import { openClient } from "../../../../src/backup/transfer/source.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { Client, type ClientOptions } from "../../../../src/client/client.ts";
import { commandOf, freePorts } from "../../../support/cluster.ts";
import { issue, Pki } from "../../../support/tls.ts";
import { succeed, until } from "../../../support/tools.ts";
import { AuthMember } from "../../../support/auth/auth-member.ts";
import { command } from "../../../support/command-io.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-route-"));
const pki = new Pki(folder);
const tls = { ca: pki.trusted };
const [plainPort = 0, securePort = 0] = await freePorts(2);
/** The target of each CONNECT, with its login. */
let tunnels: string[] = [];

/** Leads every name to loopback, except `denied.test`. */
const proxy = createServer().on("connect", ({ url = "", headers }, socket) => {
  const login = headers["proxy-authorization"]?.replace("Basic ", "");
  const [host, port] = url.split(":");
  if (host === "denied.test") return void socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  // grpc-js may repeat a failed attempt after its client is closed, during the next test.
  if (host !== "other.test") tunnels.push(login === undefined ? url : `${atob(login)}@${url}`);
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => {});
});
await once(proxy.listen(0, "127.0.0.1"), "listening");
const proxyAddress = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;

let member: AuthMember;
before(async () => {
  const names = ["kv.test", "secure.sock"];
  pki.write("named", issue(pki.authority, { commonName: "kv", names, uses: ["server"] }));
  const urls = [
    `http://127.0.0.1:${plainPort}`,
    `https://127.0.0.1:${securePort}`,
    `unix://${folder}/plain.sock`,
    `unixs://${folder}/secure.sock`,
  ];
  member = await AuthMember.start([
    `--listen-client-urls=${urls.join(",")}`,
    `--cert-file=${pki.path("named.pem")}`,
    `--key-file=${pki.path("named.key")}`,
  ]);
});
beforeEach(() => {
  tunnels = [];
  for (const name of Object.keys(process.env))
    if (/_proxy$/i.test(name)) Reflect.deleteProperty(process.env, name);
});
after(async () => {
  await member.stop();
  proxy.close();
  rmSync(folder, { recursive: true, force: true });
});

async function read(endpoint: string, options: Partial<ClientOptions> = {}): Promise<void> {
  await using client = new Client({ endpoints: [endpoint], timeoutMs: 30_000, ...options });
  await client.kv.get("key");
}

const LOOPBACK = [{ address: "127.0.0.1", family: 4 }];

describe("with a proxy in the environment", () => {
  it("a client uses HTTPS_PROXY, with and without TLS", async () => {
    process.env["HTTPS_PROXY"] = `http://ann:p%40ss@${proxyAddress}`;
    await read(`kv.test:${plainPort}`);
    await read(`https://kv.test:${securePort}`, { tls });
    const expected = [plainPort, securePort].map((port) => `ann:p@ss@kv.test:${port}`);
    assert.deepEqual([...new Set(tunnels)], expected);
  });

  it("a client checks the member's name through the proxy", async () => {
    process.env["HTTPS_PROXY"] = proxyAddress;
    const endpoints = [`https://other.test:${securePort}`];
    await using client = new Client({ endpoints, tls, timeoutMs: 200 });
    await until("the name is rejected", 30_000, async () => {
      const failure = await client.kv.get("key").then(() => assert.fail("connected"), String);
      return /other\.test.*kv\.test.*through the proxy/s.test(failure);
    });
  });

  it("a client names the proxy that turns it away", async () => {
    process.env["HTTPS_PROXY"] = proxyAddress;
    const failure = read("denied.test:2379", { timeoutMs: 200 });
    await assert.rejects(failure, new RegExp(`no connection \\(through the proxy ${proxyAddress}`));
  });

  it("a client reaches loopback directly", async () => {
    process.env["https_proxy"] = process.env["http_proxy"] = `http://${proxyAddress}`;
    await read(`127.0.0.1:${plainPort}`);
    assert.deepEqual(tunnels, []);
  });

  it("`snapshot save` follows the same rule", async () => {
    process.env["HTTPS_PROXY"] = proxyAddress;
    const save = ["snapshot", "save", join(folder, "db"), `--endpoints=kv.test:${plainPort}`];
    await succeed([...commandOf("quorate"), ...save]);
    assert.deepEqual(tunnels, [`kv.test:${plainPort}`]);
  });

  it("members and backups reach a member directly", async ({ mock }) => {
    mock.method(dns, "lookup", () => Promise.resolve(LOOPBACK));
    for (const name of ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"])
      process.env[name] = `http://${proxyAddress}`;
    const endpoints = [`http://kv.test:${plainPort}`];
    const credentials = await Credentials.open(loadConfig([], {}).peerTls, silentLogger);
    const peer = peerDialer(credentials)(endpoints);
    await promisify(peer.waitForReady.bind(peer))(Date.now() + 30_000);
    peer.close();
    credentials.close();
    const source = { endpoints, credentials: {}, passwordsFile: null };
    await using backup = await openClient(source);
    await backup.kv.get("key");
    assert.deepEqual(tunnels, []);
  });
});

describe("a client", () => {
  it("shares a slow lookup with the other clients of its process", async ({ mock }) => {
    const lookup = mock.method(dns, "lookup", () => sleep(200, LOOPBACK));
    await Promise.all([1, 2, 3].map(() => read(`slow.test:${plainPort}`)));
    assert.equal(lookup.mock.calls.filter((call) => call.arguments[0] === "slow.test").length, 1);
  });

  it("tries every address of a name, and asks for no TXT record", async ({ mock }) => {
    const addresses = [
      { address: "::1", family: 6 },
      { address: "127.0.0.2", family: 4 },
    ];
    mock.method(dns, "lookup", () => Promise.resolve([...addresses, ...LOOPBACK]));
    const text = mock.method(dns, "resolveTxt", () => Promise.resolve([]));
    await read(`many.test:${plainPort}`);
    assert.equal(text.mock.callCount(), 0);
  });

  it("reaches a host that is named like a scheme of gRPC", async ({ mock }) => {
    mock.method(dns, "lookup", () => Promise.resolve(LOOPBACK));
    await read(`http://dns:${plainPort}`);
  });

  it("leaves the last dot of a name out of the handshake, since Go's servers reject it", async (context) => {
    context.mock.method(dns, "lookup", () => Promise.resolve(LOOPBACK));
    const names = new Set<string>();
    const server = createTlsServer({
      SNICallback: (name, done) => {
        names.add(name);
        done(new Error("only the name is of interest"));
      },
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    context.after(() => server.close());
    const { port } = server.address() as AddressInfo;
    const endpoints = [`https://host.test.:${port}`];
    await using first = new Client({ endpoints, tls });
    await using second = new Client({ endpoints, tls: { ...tls, serverName: "given.test." } });
    for (const client of [first, second]) client.kv.get("key").catch(() => {});
    const credentials = await Credentials.open(loadConfig([], {}).peerTls, silentLogger);
    context.after(() => credentials.close());
    await assert.rejects(peerConnector(credentials)([`https://peer.test.:${port}`]));
    await until("all have connected", 30_000, () => names.size === 3);
    assert.deepEqual([...names].toSorted(), ["given.test", "host.test", "peer.test"]);
  });

  it("leaves an IP address out of the handshake, and still checks the certificate for it", async (context) => {
    const { certificate: cert, key } = issue(pki.authority, {
      commonName: "kv",
      names: ["127.0.0.1"],
      uses: ["server"],
    });
    const server = createTlsServer({ cert, key });
    await once(server.listen(0, "127.0.0.1"), "listening");
    context.after(() => server.close());
    const { port } = server.address() as AddressInfo;
    for (const options of [
      tls,
      { insecureSkipVerify: true },
      { ...tls, serverName: "127.0.0.1" },
    ]) {
      await using client = new Client({ endpoints: [`https://127.0.0.1:${port}`], tls: options });
      client.kv.get("key").catch(() => {});
      const [socket] = await once(server, "secureConnection");
      socket.destroy();
      assert.equal(socket.servername, false);
    }
    await assert.rejects(read(`https://127.0.0.1:${securePort}`, { tls, timeoutMs: 3_000 }), {
      message: /127\.0\.0\.1 is not in the cert's list/,
    });
  });

  it("takes the forms of an endpoint that etcd's client takes", async () => {
    await read(`:${plainPort}`);
    await read(`unix://${folder}/plain.sock`);
    await read(`unix://${relative(".", folder)}/plain.sock`);
    await read(`unixs://${folder}/secure.sock`, { tls });
  });
});

describe("`ctl --discovery-srv`", () => {
  it("requires the domain in the certificate with --insecure-discovery=false", async ({ mock }) => {
    mock.method(dns, "lookup", () => Promise.resolve(LOOPBACK));
    let target = "";
    mock.method(dns, "resolveSrv", (record: string) =>
      Promise.resolve(record.includes("-ssl") ? [{ name: target, port: securePort }] : []),
    );
    const get = async (timeout: string, ...flags: string[]): Promise<string> => {
      const common = [`--cacert=${pki.path("ca.pem")}`, `--command-timeout=${timeout}`];
      return (await command(["ctl", "get", "key", ...common, ...flags])).stderr;
    };
    const strict = "--insecure-discovery=false";
    target = "member.test";
    assert.equal(await get("30s", "-d", "kv.test", strict), "");
    target = "kv.test";
    assert.equal(await get("30s", "-d", "other.test"), "");
    await until("the certificate is rejected", 30_000, async () =>
      /other\.test.*altnames/.test(await get("300ms", "-d", "other.test", strict)),
    );
  });

  it("looks up nothing for a command that needs no member, or that has a usage error", async ({
    mock,
  }) => {
    const lookup = mock.method(dns, "resolveSrv", () => Promise.resolve([]));
    const environment = { ETCDCTL_DISCOVERY_SRV: "kv.test" };
    assert.equal((await command(["ctl", "version"], { environment })).code, 0);
    assert.equal((await command(["ctl", "get"], { environment })).code, 128);
    assert.equal(lookup.mock.callCount(), 0);
  });
});
