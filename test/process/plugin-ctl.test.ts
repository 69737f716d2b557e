/**
 * `kubectl quorate ctl` from the npm package, with a real member, whose port a stub of the API server forwards. The member is in
 * the pod kv-0; the process in kv-1 is down.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, refusingEndpoint } from "../support/cluster.ts";
import { installPackage } from "../support/package.ts";
import { Pki, issue } from "../support/tls.ts";
import { type Finished, run, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { Terminal } from "../support/terminal.ts";
import { KubernetesStub, secret } from "./kubernetes-stub.ts";

const HOME = mkdtempSync(join(tmpdir(), "plugin-package-"));
const PLUGIN = join(HOME, "node_modules/.bin/kubectl-quorate");
const WAIT_MS_MAX = 120_000;
const HOST = "kv-peers.data.svc.cluster.local";
const ROOT = "--user=root:pass:word\r\n";
const PATHS = {
  cluster: "/apis/quorate.io/v1alpha1/namespaces/data/quorateclusters/kv",
  pods: "/api/v1/namespaces/data/pods",
  certificate: "/api/v1/namespaces/data/secrets/kv-client-tls",
  root: "/api/v1/namespaces/data/secrets/root",
};

describe("kubectl quorate ctl", () => {
  const folder = mkdtempSync(join(tmpdir(), "plugin-ctl-"));
  const pki = new Pki(folder);
  const names = ["127.0.0.1", "kv-client.data.svc", `*.${HOST}`];
  pki.server = pki.write(
    "server",
    issue(pki.authority, { commonName: "server", names, uses: ["server"] }),
  );
  const stub = new KubernetesStub(pki);
  let cluster: Cluster;
  let refusing: Awaited<ReturnType<typeof refusingEndpoint>>;
  let environment: Readonly<Record<string, string>>;

  const pluginCtl = (...args: readonly string[]): string[] => [
    process.execPath,
    PLUGIN,
    "ctl",
    "kv",
    "--",
    ...args,
  ];
  const plugin = async (...args: readonly string[]): Promise<Finished> =>
    await run([process.execPath, PLUGIN, ...args], { env: environment, timeoutMs: WAIT_MS_MAX });
  const ctl = async (args: readonly string[], stdin = ""): Promise<Finished> =>
    await run(pluginCtl(...args), { env: environment, stdin, timeoutMs: WAIT_MS_MAX });

  /** Runs a command of `quorate ctl` in this process, to prepare the data. */
  async function prepare(...args: readonly string[]): Promise<void> {
    const endpoint = `--endpoints=${cluster.member(0).clientUrl}`;
    const flags = [endpoint, "--command-timeout=60s", ...pki.clientFlags];
    const { code, stderr } = await command(["ctl", ...flags, ...args]);
    assert.equal(code, 0, stderr);
  }

  function setCluster(spec: object): void {
    const status = { endpoint: "https://kv-client.data.svc:2379" };
    stub.objects.set(PATHS.cluster, {
      kind: "QuorateCluster",
      metadata: { name: "kv" },
      spec,
      status,
    });
  }

  /** The first one is asked first, if it is ready. */
  function setPods(...pods: readonly (readonly [name: string, isReady: boolean])[]): void {
    const items = pods.map(([name, isReady]) => {
      const status = isReady ? "True" : "False";
      return { metadata: { name }, status: { conditions: [{ type: "Ready", status }] } };
    });
    stub.objects.set(PATHS.pods, { kind: "PodList", metadata: {}, items });
  }

  before(async () => {
    await installPackage(HOME);
    cluster = await Cluster.start({
      product: "quorate",
      members: 1,
      flags: [`--advertise-client-urls=https://kv-0.${HOST}:2379`],
      tls: pki,
    });
    stub.ports.set("kv-0", Number(cluster.member(0).endpoint.split(":")[1]));
    refusing = await refusingEndpoint();
    stub.ports.set("kv-1", Number(refusing.endpoint.split(":")[1]));
    const { certificate, key } = pki.client;
    const files = { "ca.crt": pki.trusted, "tls.crt": certificate, "tls.key": key };
    stub.objects.set(PATHS.certificate, secret(files));
    stub.objects.set(PATHS.root, secret({ password: "pass:word\r\n" }));
    environment = {
      KUBECONFIG: await stub.start(),
      TMPDIR: folder,
      // Another cluster, and a rule that would keep requests from the proxy.
      ETCDCTL_ENDPOINTS: refusing.endpoint,
      ETCDCTL_CACERT: "/nowhere",
      ETCDCTL_COMMAND_TIMEOUT: "60s",
      no_proxy: ".local,.svc",
    };
  });
  before(async () => await prepare("put", "greeting", "hello"));
  beforeEach(() => {
    setCluster({});
    setPods(["kv-0", true], ["kv-1", true]);
    stub.mayForward = true;
    stub.forwarded.length = 0;
  });
  after(async () => {
    stub.close();
    refusing[Symbol.dispose]();
    await cluster.stop();
    for (const each of [folder, HOME]) rmSync(each, { recursive: true });
  });

  it("passes binary values through pipes, and leaves no key of a certificate behind", async () => {
    const value = randomBytes(1_000_000);
    writeFileSync(join(folder, "value"), value);
    const [put, get] = [
      ["put", "blob"],
      ["get", "blob", "--print-value-only"],
    ].map((args) => pluginCtl(...args).join(" "));
    const line = `cd ${folder} && ${put} < value && ${get} | cat > copy`;
    const options = { env: environment, timeoutMs: WAIT_MS_MAX };
    assert.deepEqual(await run(["sh", "-c", line], options), {
      code: 0,
      stdout: "OK\n",
      stderr: "",
    });
    assert.deepEqual(readFileSync(join(folder, "copy")), Buffer.concat([value, Buffer.from("\n")]));
    assert.deepEqual(
      readdirSync(folder).filter((name) => name.startsWith("kubectl-quorate-")),
      [],
    );
  });

  it("passes on the bytes of an argument that is not UTF-8", async () => {
    const line = String.raw`"$@" put menu $'caf\xe9' && "$@" get menu --hex --print-value-only`;
    const options = { env: environment, timeoutMs: WAIT_MS_MAX };
    const { stdout, stderr } = await run(["bash", "-c", line, "-", ...pluginCtl()], options);
    assert.equal(stdout, "OK\n\\x63\\x61\\x66\\xe9\n", stderr);
  });

  it("ends with the exit code and the error of the command", async () => {
    const { code, stdout, stderr } = await ctl(["get"]);
    assert.deepEqual([code, stdout], [128, ""]);
    assert.match(stderr, /^Error: get command needs one argument as key/);
    const help = await ctl(["get", "--help"]);
    assert.match(help.stdout, /^usage: quorate ctl get/);
  });

  it("reaches a member by the URL that it advertises", async () => {
    const { stdout, stderr } = await ctl(["endpoint", "health", "--cluster"]);
    assert.match(stdout + stderr, /^https:\/\/kv-0\.\S+ is healthy/m);
  });

  it("asks another member when one is down, whether Kubernetes knows it or not", async () => {
    for (const isReady of [false, true]) {
      stub.forwarded.length = 0;
      setPods(["kv-1", isReady], ["kv-0", true]);
      const { code, stdout, stderr } = await ctl(["get", "greeting"]);
      assert.deepEqual([code, stdout], [0, "greeting\nhello\n"], stderr);
      // Under load a connection may be opened twice.
      assert.deepEqual([...new Set(stub.forwarded)], isReady ? ["kv-1", "kv-0"] : ["kv-0"]);
    }
  });

  it("watches on a terminal until Ctrl-C, which stops the shell's loop too", async () => {
    const command = `for n in 1 2; do ${pluginCtl("watch", "seen").join(" ")}; done`;
    const terminal = new Terminal(`bash -c '${command}'`, environment);
    // The watch has begun once it prints a change.
    let puts = 0;
    await until("the watch prints a change", WAIT_MS_MAX, async () => {
      await prepare("put", "seen", String(puts++));
      return terminal.output.includes("PUT");
    });
    terminal.type("\u0003");
    assert.deepEqual(await terminal.end(), { code: 130, echoes: true });
  });

  it("asks how the cluster follows another one, if it does", async () => {
    const follow = [process.execPath, PLUGIN, "follow", "kv"];
    const options = { env: environment, timeoutMs: WAIT_MS_MAX };
    const refused = await run(follow, options);
    assert.deepEqual([refused.code, refused.stdout], [2, ""]);
    assert.match(refused.stderr, /kv does not follow another cluster/);
    setCluster({ follow: { etcd: { endpoints: ["http://10.0.0.1:2379"] } } });
    const { code, stdout, stderr } = await run(follow, options);
    assert.equal(
      stdout,
      "This cluster takes writes, and has never followed another one.\n",
      stderr,
    );
    assert.equal(code, 0);
  });

  it("passes usage on with its flags, and shows its help", async () => {
    const { stdout, stderr } = await plugin("usage", "kv", "--depth", "1", "-o", "json");
    assert.match(stdout, /^\{.*"name":"greeting"/, stderr);
    const help = await plugin("usage", "--help");
    assert.match(help.stdout, /^usage: kubectl quorate usage CLUSTER[^]*--depth[^]*--namespace/);
  });

  it("takes help as a command after flags", async () => {
    const own = await plugin("-n", "data", "help", "cancel");
    assert.match(own.stdout, /^Usage: kubectl quorate cancel/, own.stderr);
    const passed = await plugin("-n", "data", "help", "usage");
    assert.match(passed.stdout, /^usage: kubectl quorate usage CLUSTER/, passed.stderr);
    const grouped = await plugin("-An", "data", "help", "cancel");
    assert.match(grouped.stdout, /^Usage: kubectl quorate cancel/, grouped.stderr);
  });

  it("passes undo on with its flags", async () => {
    await prepare("put", "undone/key", "back");
    await prepare("del", "undone/", "--prefix");
    const { code, stdout, stderr } = await plugin("undo", "kv", "undone/", "--prefix", "--yes");
    assert.deepEqual([code, /Brought 1 key back/.test(stdout)], [0, true], stderr);
  });

  it("applies, compares, and exports, and takes an apply back with the command that it printed", async () => {
    await prepare("put", "config/color", "red");
    using folder = scratch();
    const file = join(folder.path, "config.yaml");
    assert.equal((await plugin("export", "kv", "config/", file)).code, 0);
    await prepare("put", "config/color", "blue");
    assert.equal((await plugin("diff", "kv", "config/", file)).code, 1);
    assert.equal((await plugin("diff", "missing", "config/", file)).code, 2);
    const { stdout } = await plugin("apply", "kv", "config/", file, "--yes");
    const command = /^kubectl quorate (.*)\n$/m.exec(stdout)?.[1] ?? assert.fail(stdout);
    assert.equal((await plugin(...command.split(" "), "--yes")).code, 0);
    assert.equal((await ctl(["get", "config/color"])).stdout, "config/color\nblue\n");
  });

  it("serves the console until Ctrl-C, also after its connections were cut", async () => {
    const terminal = new Terminal(`${process.execPath} ${PLUGIN} console kv`, environment);
    await terminal.shows("\n");
    const url = new URL(/http:[!-~]+/.exec(terminal.output)?.[0] ?? "");
    const headers = { authorization: `Bearer ${url.searchParams.get("token")}` };
    for (let round = 0; round < 3; round++) {
      await until("the console shows a value", WAIT_MS_MAX, async () => {
        const answer = await fetch(new URL("/api/value?key=greeting", url), { headers });
        return (await answer.text()).includes("hello");
      });
      stub.cutConnections();
    }
    for (const value of ["old", "new"]) await ctl(["put", "undone", value]);
    let command: string | undefined;
    await until("the console lists the versions", 30_000, async () => {
      const answer = await fetch(new URL("/api/history?key=undone", url), { headers });
      command = /"kubectl quorate ([^"]+)"/.exec(await answer.text())?.[1];
      return command !== undefined;
    });
    await plugin(...(command ?? "").split(" "), "--yes");
    assert.equal((await ctl(["get", "undone"])).stdout, "undone\nold\n");
    terminal.type("\u0003");
    assert.equal((await terminal.end()).code, 0);
  });

  it("says which right is missing", async () => {
    stub.mayForward = false;
    const { code, stderr } = await ctl(["get", "greeting"]);
    assert.equal(code, 1);
    assert.equal(stderr, `kubectl-quorate: ${PATHS.pods}/kv-0/portforward: 403\n`);
  });

  it("logs in as root, or as the user that the command names", async () => {
    for (const words of [
      "user add root:pass:word",
      "user grant-role root root",
      "user add ann:secret",
      "auth enable",
    ])
      await prepare(...words.split(" "));
    setCluster({ auth: { rootSecretRef: { name: "root" } } });
    const users = await ctl(["user", "list"]);
    assert.equal(users.stdout, "ann\nroot\n", users.stderr);
    const denied = await ctl(["user", "list", "--user=ann:secret"]);
    assert.match(denied.stderr, /permission denied/);
    const terminal = new Terminal(
      pluginCtl("get", "greeting", "--user", "root").join(" "),
      environment,
    );
    await terminal.shows("Password to log in as root: ");
    terminal.type("pass:word\r");
    await terminal.shows("hello");
    assert.equal((await terminal.end()).code, 0);
    // As an earlier release set it.
    const tls = { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
    const user = { name: "root", password: "pass:word" };
    await using client = new Client({ endpoints: [cluster.member(0).clientUrl], tls, user });
    await client.auth.changePassword("root", "pass:word\r\n", { timeoutMs: WAIT_MS_MAX });
    const verbatim = await ctl(["user", "list"]);
    assert.deepEqual([verbatim.stdout, verbatim.stderr], ["ann\nroot\n", ""]);
  });

  it("reports what doctor finds without a quorum, although a password would need one", async () => {
    const { certificate, key } = issue(pki.authority, { commonName: "root", uses: ["client"] });
    const files = { "ca.crt": pki.trusted, "tls.crt": certificate, "tls.key": key };
    stub.objects.set(PATHS.certificate.replace("client", "operator"), secret(files));
    setCluster({ auth: { rootSecretRef: { name: "root" } } });
    await prepare("member", "add", "kv-1", `--peer-urls=https://${refusing.endpoint}`, ROOT);
    await until("the leader steps down", WAIT_MS_MAX, () =>
      cluster.member(0).hasLogged("lost contact with the quorum"),
    );
    setPods(["kv-1", false], ["kv-0", false]);
    const { code, stdout, stderr } = await plugin("doctor", "kv", "--quick");
    assert.match(stdout, /^PROBLEM .*(quorum|leader)/m, stderr);
    // The summary also lists the login that has failed in the test before.
    const own = stdout.replaceAll(/^.*failed with "authentication failed.*$/gm, "");
    assert.deepEqual([code, /password/.test(own + stderr)], [1, false], stdout);
    const file = join(folder, "report.tar.gz");
    assert.equal((await plugin("report", "kv", "-o", file)).code, 0);
    assert.match((await run(["tar", "-xzOf", file, "doctor.json"])).stdout, /"problem"/);
  });
});
