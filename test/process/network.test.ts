/** Members on networks with IPv4 and IPv6, or with only one of them. Each test has a network of its own. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { issue, Pki } from "../support/tls.ts";
import { type Finished, run, Running, until } from "../support/tools.ts";
import { MAIN } from "../support/cluster.ts";

const NAME_SERVER = fileURLToPath(new URL("../support/name-server.ts", import.meta.url));
const NAMESPACES = ["--map-root-user", "--net", "--mount"];
const LIFETIME_MS = 180_000;
/** A connection between two interfaces of the same network. */
const PAIR =
  "ip link add v0 type veth peer name v1 && ip link set v0 up && ip link set v1 up && ip link set lo up";
/** Prints the addresses, of those given, that accept a connection to the port. */
const CONNECT = `
  const [port, ...hosts] = process.argv.slice(1);
  for (const host of hosts) {
    const socket = require("node:net").connect({ host, port });
    socket.on("error", () => {});
    socket.on("connect", () => { console.log(host); socket.destroy(); });
  }`;
/** Prints the address of v0, once the system has found no other machine with it. Nothing can listen on it before. */
const OWN_ADDRESS = `
  const address = require("node:os").networkInterfaces().v0?.[0]?.address;
  const server = require("node:net").createServer();
  server.on("error", () => {});
  if (address) server.listen(0, address + "%v0", () => { console.log(address); server.close(); });`;

const folder = mkdtempSync(join(tmpdir(), "quorate-network-"));
after(() => rmSync(folder, { recursive: true, force: true }));

class Network {
  readonly #holder: Running;

  private constructor(holder: Running) {
    this.#holder = holder;
  }

  /** Null, and the test is skipped, if this user may not create networks. */
  static async open(context: TestContext, setup: string): Promise<Network | null> {
    const probe = spawnSync("unshare", [...NAMESPACES, "true"], { encoding: "utf8" });
    if (probe.status !== 0) {
      context.skip(`no network can be created: ${probe.stderr?.trim() ?? "unshare is missing"}`);
      return null;
    }
    const script = `${setup} && echo ready && exec sleep ${LIFETIME_MS / 1_000}`;
    const holder = new Running(["unshare", ...NAMESPACES, "sh", "-c", script], {
      timeoutMs: LIFETIME_MS,
    });
    context.after(() => holder.child.kill("SIGKILL"));
    await until("the network exists", 30_000, () => {
      assert.equal(holder.child.exitCode, null, holder.stderr);
      return holder.stdout.includes("ready");
    });
    return new Network(holder);
  }

  #inside(command: readonly string[]): string[] {
    const target = `--target=${this.#holder.child.pid}`;
    const namespaces = ["--user", "--preserve-credentials", "--net", "--mount"];
    return ["nsenter", target, ...namespaces, process.execPath, ...command];
  }

  /** Starts a member, and waits until it serves clients or logs `awaited`. */
  async start(
    context: TestContext,
    name: string,
    flags: readonly string[],
    awaited: string = "ready to serve client requests",
  ): Promise<void> {
    const own = [`--name=${name}`, `--data-dir=${mkdtempSync(join(folder, `${name}-`))}`];
    const member = new Running(this.#inside([MAIN, ...own, ...flags]), { timeoutMs: LIFETIME_MS });
    context.after(() => member.child.kill("SIGKILL"));
    await until(`${name} logs "${awaited}"`, 60_000, () => {
      assert.equal(member.child.exitCode, null, member.stdout + member.stderr);
      return (member.stdout + member.stderr).includes(awaited);
    });
  }

  /** `names` are the arguments of `name-server.ts`. */
  async serveNames(context: TestContext, names: readonly string[]): Promise<void> {
    const server = new Running(this.#inside([NAME_SERVER, ...names]), { timeoutMs: LIFETIME_MS });
    context.after(() => server.child.kill("SIGKILL"));
    await until("the name server listens", 30_000, () => server.stdout.includes("ready"));
  }

  async ctl(...args: readonly string[]): Promise<Finished> {
    return await run(this.#inside([MAIN, "ctl", ...args]));
  }

  async get(url: string): Promise<string> {
    const program = "fetch(process.argv[1]).then((answer) => answer.text()).then(console.log)";
    return (await run(this.#inside(["-e", program, url]))).stdout;
  }

  /** Those of `hosts` that accept a connection to `port`. */
  async reachable(port: number, hosts: readonly string[]): Promise<string[]> {
    const { stdout } = await run(this.#inside(["-e", CONNECT, `${port}`, ...hosts]));
    return stdout.split("\n").filter(Boolean).toSorted();
  }

  async linkLocalAddress(): Promise<string> {
    let found = "";
    await until("v0 has an address of its own", 30_000, async () => {
      found = (await run(this.#inside(["-e", OWN_ADDRESS]))).stdout.trim();
      return found !== "";
    });
    return found;
  }
}

describe("the addresses of a member", () => {
  it("are all of IPv4 and IPv6 for 0.0.0.0, and all that its name has for localhost", async (context) => {
    const hosts = join(folder, "hosts");
    writeFileSync(hosts, "127.0.0.1 localhost\n::1 localhost\n");
    const addresses = "ip address add 10.9.0.1/24 dev v0 && ip address add fd00::1/64 dev v0 nodad";
    const setup = `${PAIR} && ${addresses} && mount --bind ${hosts} /etc/hosts`;
    const network = await Network.open(context, setup);
    if (network === null) return;
    await network.start(context, "m0", [
      "--listen-client-urls=http://localhost:2379",
      "--advertise-client-urls=http://localhost:2379",
      "--listen-peer-urls=http://0.0.0.0:2380",
      "--listen-metrics-urls=http://0.0.0.0:2381,http://[::1]:2381",
    ]);
    const all = ["10.9.0.1", "127.0.0.1", "::1", "fd00::1"];
    assert.deepEqual(await network.reachable(2379, all), ["127.0.0.1", "::1"]);
    assert.deepEqual(await network.reachable(2380, all), all);
    // The URL for one IPv6 address leaves IPv4 to 0.0.0.0.
    assert.deepEqual(await network.reachable(2381, all), ["10.9.0.1", "127.0.0.1", "::1"]);
  });

  it("are those of IPv4 on a machine without IPv6", async (context) => {
    const disable = "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6";
    const network = await Network.open(context, `${disable} && ip link set lo up`);
    if (network === null) return;
    await network.start(context, "m0", [
      "--listen-client-urls=http://0.0.0.0:2379",
      "--advertise-client-urls=http://127.0.0.1:2379",
      "--listen-metrics-urls=http://[::]:2381",
    ]);
    for (const port of [2379, 2381])
      assert.deepEqual(await network.reachable(port, ["127.0.0.1", "::1"]), ["127.0.0.1"]);
  });

  it("may be of IPv6 alone, and have a zone", async (context) => {
    const network = await Network.open(context, PAIR);
    if (network === null) return;
    const address = await network.linkLocalAddress();
    const url = (port: number): string => `http://[${address}%25v0]:${port}`;
    const cluster = `--initial-cluster=m0=${url(2380)},m1=${url(2480)}`;
    await Promise.all(
      [0, 1].map(async (at) => {
        const [client, peer] = [2379 + 100 * at, 2380 + 100 * at];
        await network.start(context, `m${at}`, [
          `--listen-client-urls=http://0.0.0.0:${client}`,
          `--advertise-client-urls=${url(client)}`,
          `--listen-peer-urls=${url(peer)}`,
          `--initial-advertise-peer-urls=${url(peer)}`,
          cluster,
        ]);
      }),
    );
    const { stdout, stderr } = await network.ctl(
      `--endpoints=${url(2379)}`,
      "endpoint",
      "health",
      "--cluster",
    );
    for (const port of [2379, 2479])
      assert.ok((stdout + stderr).includes(`${url(port)} is healthy`), stdout + stderr);
  });
});

describe("with the gate SetMemberLocalAddr", () => {
  const gate = "--feature-gates=SetMemberLocalAddr=true";
  // The system connects from the first address.
  const add = (last: number): string => `ip address add 192.0.2.${last}/24 dev lo`;
  const setup = ["ip link set lo up", ...[100, 1, 2].map(add)].join(" && ");

  it("a member joins and replicates from the address in its certificate", async (context) => {
    const network = await Network.open(context, setup);
    if (network === null) return;
    const pki = new Pki(join(folder, "local-address"));
    const url = (at: number): string => `https://192.0.2.${at}:2380`;
    const flags = (at: number): string[] => [
      gate,
      ...securePeer(pki, `192.0.2.${at}`),
      ...listening(`http://127.0.0.${at}:2379`, url(at)),
    ];
    await network.start(context, "m1", flags(1));
    await network.ctl("member", "add", "m2", `--peer-urls=${url(2)}`);
    const cluster = `--initial-cluster=m1=${url(1)},m2=${url(2)}`;
    await network.start(context, "m2", [...flags(2), cluster, "--initial-cluster-state=existing"]);
    const put = await network.ctl(
      "--endpoints=127.0.0.2:2379",
      "--command-timeout=30s",
      "put",
      "k",
      "v",
    );
    assert.equal(put.stdout, "OK\n", put.stderr);
  });

  it("a member still connects if its machine lacks the advertised address", async (context) => {
    const network = await Network.open(context, setup);
    if (network === null) return;
    const url = (at: number): string => `http://127.0.0.${at}:2380`;
    // Nothing connects to the second URL of a member while the first answers.
    const urls = (at: number): string[] => [url(at), `http://198.51.100.${at}:2380`];
    const cluster = [1, 2].flatMap((at) => urls(at).map((each) => `m${at}=${each}`));
    for (const at of [1, 2]) {
      const flags = [
        gate,
        ...listening(`http://127.0.0.${at}:2379`, url(at)),
        `--initial-advertise-peer-urls=${urls(at).join(",")}`,
        `--initial-cluster=${cluster.join(",")}`,
      ];
      await network.start(context, `m${at}`, flags, "lacks the advertised address");
    }
    const put = await network.ctl("--command-timeout=30s", "put", "k", "v");
    assert.equal(put.stdout, "OK\n", put.stderr);
  });
});

function listening(client: string, peer: string): string[] {
  return [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
}

/** Flags for mutual TLS between members, with a certificate for `names`. Its files are named after the first. */
function securePeer(pki: Pki, ...names: readonly [string, ...string[]]): string[] {
  const [name] = names;
  pki.write(name, issue(pki.authority, { commonName: name, names, uses: ["server", "client"] }));
  return [
    `--peer-cert-file=${pki.path(`${name}.pem`)}`,
    `--peer-key-file=${pki.path(`${name}.key`)}`,
    `--peer-trusted-ca-file=${pki.path("ca.pem")}`,
    "--peer-client-cert-auth",
  ];
}

describe("members that know each other by name", () => {
  it("may advertise their address instead, and wait until the name resolves", async (context) => {
    const hosts = join(folder, "late-hosts");
    writeFileSync(hosts, "");
    const network = await Network.open(
      context,
      `ip link set lo up && mount --bind ${hosts} /etc/hosts`,
    );
    if (network === null) return;
    const flags = listening("http://127.0.0.1:2379", "http://127.0.0.1:2380");
    const cluster = "--initial-cluster=m=http://kv.test:2380";
    await network.start(context, "m", [...flags, cluster], "cannot resolve the peer URLs");
    writeFileSync(hosts, "127.0.0.1 kv.test\n");
    const { stdout, stderr } = await network.ctl("--command-timeout=30s", "member", "list");
    assert.match(stdout, /, http:\/\/kv\.test:2380, /, stderr);
  });

  it("may have names that end in a number, also with TLS and for `ctl`", async (context) => {
    const hosts = join(folder, "numeric-hosts");
    writeFileSync(hosts, "127.0.0.1 etcd.1 etcd.3\n127.0.0.2 etcd.2\n");
    const network = await Network.open(
      context,
      `ip link set lo up && mount --bind ${hosts} /etc/hosts`,
    );
    if (network === null) return;
    const pki = new Pki(join(folder, "numeric"));
    const url = (at: number, port: number): string => `https://Etcd.${at}:${port}`;
    const flags = (at: number): string[] => [
      ...securePeer(pki, `etcd.${at}`, "127.0.0.1"),
      `--cert-file=${pki.path(`etcd.${at}.pem`)}`,
      `--key-file=${pki.path(`etcd.${at}.key`)}`,
      ...listening(url(at, 2379), url(at, 2380)),
    ];
    const ctl = (at: number, ...args: readonly string[]): Promise<Finished> =>
      network.ctl(`--endpoints=${url(at, 2379)}/v3`, `--cacert=${pki.path("ca.pem")}`, ...args);
    await network.start(context, "m1", flags(1));
    const added = await ctl(1, "member", "add", "m2", `--peer-urls=${url(2, 2380)}`);
    assert.equal(added.code, 0, added.stderr);
    const cluster = `--initial-cluster=m1=${url(1, 2380)},m2=${url(2, 2380)}`;
    await network.start(context, "m2", [...flags(2), cluster, "--initial-cluster-state=existing"]);
    const put = await ctl(2, "--command-timeout=30s", "put", "k", "v");
    assert.equal(put.stdout, "OK\n", put.stderr);
    const wrong = await ctl(3, "--command-timeout=2s", "get", "k");
    assert.match(wrong.stderr, /etcd\.3\b.* is not in the cert's altnames/);
  });

  it("are found by SRV records below a search domain, also by `ctl`", async (context) => {
    const settings = join(folder, "search.conf");
    writeFileSync(settings, "nameserver 127.0.0.1\nsearch test\noptions ndots:5\n");
    const setup = `ip link set lo up && mount --bind ${settings} /etc/resolv.conf`;
    const network = await Network.open(context, setup);
    if (network === null) return;
    const empty = ["server", "client"].flatMap((service) =>
      ["kv", "kv.test"].map((domain) => `_etcd-${service}-ssl._tcp.${domain}=0`),
    );
    const records = ["_etcd-server._tcp.kv.test=0,2380", "_etcd-client._tcp.kv.test=0,2479"];
    await network.serveNames(context, [...empty, ...records]);
    await network.start(context, "m", [
      "--discovery-srv=kv",
      "--listen-client-urls=http://127.0.0.1:2479",
      "--advertise-client-urls=http://127.0.0.1:2479",
    ]);

    const found = await network.ctl("-d", "kv", "--command-timeout=30s", "endpoint", "status");
    assert.match(found.stdout, /^http:\/\/localhost:2479, /, found.stderr);
    const strict = await network.ctl(
      "-d",
      "kv",
      "--insecure-discovery=false",
      "--command-timeout=1ms",
      "get",
      "k",
    );
    assert.match(
      strict.stderr,
      /^ignoring discovered insecure endpoint "http:\/\/localhost:2479"\n/,
    );
  });

  it("tell `doctor` and the operator that DNS is silent", async (context) => {
    const settings = join(folder, "silent.conf");
    writeFileSync(settings, "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n");
    const network = await Network.open(
      context,
      `ip link set lo up && mount --bind ${settings} /etc/resolv.conf`,
    );
    if (network === null) return;
    await network.serveNames(context, []);
    const peer = (at: number): string => `http://m${at}.test:${2380 + 100 * at}`;
    const client = (at: number): string => `http://127.0.0.1:${2379 + 100 * at}`;
    const flagsOf = (at: number): string[] => [
      `--listen-client-urls=${client(at)}`,
      `--advertise-client-urls=${client(at)}`,
      `--listen-peer-urls=http://127.0.0.1:${2380 + 100 * at}`,
      `--initial-advertise-peer-urls=${peer(at)}`,
      `--initial-cluster=m0=${peer(0)},m1=${peer(1)}`,
    ];
    await Promise.all(
      [0, 1].map((at) => network.start(context, `m${at}`, flagsOf(at), "EAI_AGAIN")),
    );
    let report = "";
    await until("doctor finds the cut", 60_000, async () => {
      report = (await network.ctl(`--endpoints=${client(0)},${client(1)}`, "doctor", "-w=json"))
        .stdout;
      return report.includes("firewalls");
    });
    assert.match(report, /DNS did not answer.*Check the DNS servers/s);
    assert.match(
      await network.get(`${client(0)}/boot`),
      /there is no leader, and DNS does not answer for m1\.test"/,
    );
  });

  it("serve together if each lookup takes seconds, and those for two lost members hang", async (context) => {
    const settings = join(folder, "resolv.conf");
    writeFileSync(settings, "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n");
    const setup = `ip link set lo up && mount --bind ${settings} /etc/resolv.conf`;
    const network = await Network.open(context, setup);
    if (network === null) return;
    const [lost, living] = [
      [0, 1],
      [2, 3, 4],
    ];
    await network.serveNames(
      context,
      living.map((at) => `m${at}.test=2500`),
    );
    const peer = (at: number): string => `http://m${at}.test:${2380 + 100 * at}`;
    const client = (at: number): string => `http://127.0.0.1:${2379 + 100 * at}`;
    const cluster = [...lost, ...living].map((at) => `m${at}=${peer(at)}`).join(",");
    await Promise.all(
      living.map((at) =>
        network.start(context, `m${at}`, [
          `--listen-client-urls=${client(at)}`,
          `--advertise-client-urls=${client(at)}`,
          `--listen-peer-urls=http://127.0.0.1:${2380 + 100 * at}`,
          `--initial-advertise-peer-urls=${peer(at)}`,
          `--initial-cluster=${cluster}`,
        ]),
      ),
    );
    // At least one of the two asks the leader, with another client than that of the links.
    for (const at of living.slice(1)) {
      const endpoint = `--endpoints=${client(at)}`;
      const { code, stderr } = await network.ctl(
        endpoint,
        "--command-timeout=30s",
        "lease",
        "list",
      );
      assert.equal(code, 0, stderr);
    }
  });
});
