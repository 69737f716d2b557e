// @needs root
/** `npm run tarball`, unpacked and used as installers do: each program is copied alone, and runs without Node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { ETCD_VERSION, QUORATE_VERSION } from "../../src/base/version.ts";
import { ROOT } from "../support/scan.ts";
import { Cluster, type Member, freePorts, refusingEndpoint } from "../support/cluster.ts";
import { flip, largestTable, storeOf } from "../support/damage.ts";
import { MANAGER } from "../support/service-manager.ts";
import { Running, run, succeed, until } from "../support/tools.ts";
import { putMany, readAll, withClient } from "../support/members.ts";

const ARCHITECTURE = process.arch === "x64" ? "amd64" : process.arch;
const TOP = `etcd-v${ETCD_VERSION}-linux-${ARCHITECTURE}`;
const BUILD = ["npm", "--prefix", ROOT, "run", "--silent", "tarball", "--"];
const LIFETIME_MS = 180_000;
const PATIENT = ["--dial-timeout=30s", "--command-timeout=30s"];

const folder = mkdtempSync(join(tmpdir(), "tarball-"));
const tarball = join(folder, `quorate-${QUORATE_VERSION}-linux-${ARCHITECTURE}.tar.gz`);
const pathOf = (name: string): string => join(folder, `only-${name}`, name);
/** Without a PATH, a home, or any other variable. */
const bare = (name: string, ...args: string[]): string[] => ["env", "-i", pathOf(name), ...args];
const ctl = (member: { readonly endpoint: string }, ...args: string[]): Promise<string> =>
  succeed(bare("etcdctl", `--endpoints=${member.endpoint}`, ...PATIENT, ...args));
const logOf = (member: Member): string => readFileSync(member.logFile, "utf8");

before(async () => {
  await succeed([...BUILD, `--output=${folder}`]);
  await succeed(["tar", "-xzf", tarball, "-C", folder, "--strip-components=1"]);
  for (const name of ["etcd", "etcdctl", "etcdutl"]) {
    mkdirSync(dirname(pathOf(name)));
    renameSync(join(folder, name), pathOf(name));
  }
});
after(() => rmSync(folder, { recursive: true }));

describe("npm run tarball", () => {
  it("writes etcd's layout, with plain files that belong to root, and the licenses", async () => {
    const listed = await succeed(["tar", "-tvzf", tarball, "--numeric-owner"]);
    assert.deepEqual(
      listed
        .trim()
        .replaceAll(/ +\d+ \S+ \S+ /g, " ")
        .split("\n"),
      [
        `drwxr-xr-x 0/0 ${TOP}/`,
        ...["etcd", "etcdctl", "etcdutl"].map((name) => `-rwxr-xr-x 0/0 ${TOP}/${name}`),
        ...["README.md", "LICENSE", "LICENSES.txt"].map((name) => `-rw-r--r-- 0/0 ${TOP}/${name}`),
      ],
    );
    const licenses = readFileSync(join(folder, "LICENSES.txt"), "utf8");
    for (const name of [
      "Node.js",
      "LevelDB",
      "@node-rs/crc32",
      "@grpc/grpc-js",
      "@aws-sdk/client-s3",
      "preact",
    ])
      assert.ok(`\n${licenses}`.includes(`\n${name}\n\n`), name);
  });

  it("writes the same bytes each time", async () => {
    const again = join(folder, "again");
    await succeed([...BUILD, `--output=${again}`], {
      env: { TZ: "Asia/Tokyo" },
      timeoutMs: LIFETIME_MS,
    });
    await succeed(["cmp", tarball, join(again, basename(tarball))]);
  });

  it("rejects wrong flags, and does not write over a tarball", async () => {
    for (const [flag, message] of [
      ["--architecture=s390x", /must be amd64 or arm64/],
      ["--etcd-version=../3", /must be a version/],
      ["--etcd-version=v3.5.21", /tar\.gz exists/],
    ] as const) {
      const { code, stderr } = await run([...BUILD, `--output=${folder}`, flag]);
      assert.equal(code, 1);
      assert.match(stderr, message);
    }
  });

  it("takes no Node whose checksum differs from the recorded one", async () => {
    const cwd = join(folder, "other-lock");
    const pinned = "node/tooling/build/executable/node.json";
    for (const file of ["package.json", "package-lock.json", pinned])
      cpSync(join(ROOT, file), join(cwd, file));
    const text = readFileSync(join(cwd, pinned), "utf8");
    writeFileSync(join(cwd, pinned), text.replaceAll("sha512-", "sha512-A"));
    const command = [
      process.execPath,
      join(ROOT, "node/tooling/build/executable/main.ts"),
      "built",
    ];
    const { stderr } = await run(command, { cwd, timeoutMs: LIFETIME_MS });
    assert.match(stderr, /node-linux-\S+ has the checksum sha512-\S+, not sha512-A/);
    assert.ok(!readdirSync(cwd).includes("built"));
  });
});

describe("three members from the tarball", () => {
  let cluster: Cluster;
  before(async () => {
    cluster = await Cluster.start({
      product: "quorate",
      members: 3,
      command: bare("etcd"),
      flags: ["--corruption-repair"],
    });
  });
  after(() => cluster.stop());

  it("are the processes that were started, with the name etcd and the tuned runtime", () => {
    const read = (name: string): string =>
      readFileSync(`/proc/${cluster.member(0).pid}/${name}`, "utf8");
    assert.equal(read("comm"), "etcd\n");
    assert.match(read("cmdline"), /^etcd\0--name=m0\0/);
    assert.match(read("environ"), /MALLOC_ARENA_MAX=1/);
    assert.match(read("environ"), /NODE_OPTIONS=--v8-pool-size=[1-4] /);
  });

  it("hash passwords, and serve WebSockets and the console, with no package from the disk", async (context) => {
    const member = cluster.member(1);
    assert.equal(await ctl(member, "user", "add", "ann:secret"), "User ann created\n");

    // An optional package of ws, where Node would look for it.
    mkdirSync(join(folder, "node_modules"));
    writeFileSync(join(folder, "node_modules/bufferutil.js"), "process.exit(99)");
    const socket = new WebSocket(`ws://${member.endpoint}/v3/watch`);
    await once(socket, "open");
    socket.close();

    const server = new Running(bare("etcdctl", `--endpoints=${member.endpoint}`, "console"));
    context.after(() => server.child.kill("SIGKILL"));
    await until("the console is served", 30_000, () => server.stdout.includes("\n"));
    const url = new URL(/http\S+/.exec(server.stdout)?.[0] ?? "");
    assert.match(await (await fetch(new URL("/console.css", url))).text(), /\.uplot/);
    await ctl(member, "put", "object", '{"apiVersion":"v1","kind":"Pod","metadata":{}}');
    const headers = { authorization: `Bearer ${url.searchParams.get("token")}` };
    const value = await fetch(new URL("/api/value?key=object", url), { headers });
    assert.match(await value.text(), /kind: Pod/);
    await ctl(member, "del", "object");
  });

  it("start threads after an installer has replaced their file", async () => {
    cpSync(pathOf("etcd"), `${pathOf("etcd")}.new`);
    renameSync(`${pathOf("etcd")}.new`, pathOf("etcd"));
    assert.equal(await ctl(cluster.member(0), "user", "add", "bob:secret"), "User bob created\n");
  });

  it("restart in place to rebuild a damaged store", async () => {
    const member = cluster.member(2);
    const written = await withClient(member, (client) => putMany(client, "k", 300, 200));
    await member.stop("SIGTERM");
    assert.equal(await member.exited, 0);
    flip(largestTable(storeOf(member.dataDir)), 5_000);
    cluster.restart(member);
    await until("the member is rebuilt", 60_000, () =>
      logOf(member).includes("rebuilt this member"),
    );
    await member.awaitHealthy();
    assert.deepEqual(await withClient(member, readAll), written);
  });

  it("are followed by a cluster that also calls its own peers", async () => {
    const snapshot = join(folder, "followed.db");
    await ctl(cluster.member(0), "snapshot", "save", snapshot);
    await using standby = await Cluster.prepare({
      product: "quorate",
      members: 2,
      command: bare("etcd"),
    });
    for (const member of standby.members) {
      const identity = [
        `--name=${member.name}`,
        `--data-dir=${member.dataDir}`,
        `--initial-cluster=${standby.initialCluster}`,
        `--initial-advertise-peer-urls=${member.peerUrl}`,
      ];
      await succeed(
        bare("etcdutl", "snapshot", "restore", snapshot, "--follow=quorate", ...identity),
      );
      member.start(standby.initialCluster, "new", [
        `--follow-endpoints=${cluster.member(0).clientUrl}`,
      ]);
    }
    await until("the data were compared", 30_000, () =>
      standby.members.some((member) => logOf(member).includes("data matches the followed cluster")),
    );
  });

  it("save a snapshot that etcdutl restores, for a member with a configuration file and traces", async () => {
    // So large that a thread hashes it.
    await withClient(cluster.member(0), (client) => putMany(client, "large", 18, 1_000_000));
    await ctl(cluster.member(0), "put", "saved", "yes");
    const snapshot = join(folder, "snapshot.db");
    await ctl(cluster.member(0), "snapshot", "save", snapshot);

    using collector = await refusingEndpoint();
    await using restored = await Cluster.prepare({
      product: "quorate",
      members: 1,
      command: bare("etcd"),
    });
    const member = restored.member(0);
    const identity = {
      name: member.name,
      "data-dir": member.dataDir,
      "initial-cluster": restored.initialCluster,
      "initial-advertise-peer-urls": member.peerUrl,
    };
    const flags = Object.entries(identity).map(([name, value]) => `--${name}=${value}`);
    await succeed(bare("etcdutl", "snapshot", "restore", snapshot, ...flags));
    const settings = Object.entries({
      ...identity,
      "listen-peer-urls": member.peerUrl,
      "listen-client-urls": member.clientUrl,
      "advertise-client-urls": member.clientUrl,
      "enable-distributed-tracing": true,
      "distributed-tracing-address": collector.endpoint,
      "distributed-tracing-sampling-rate": 1_000_000,
    });
    writeFileSync(join(folder, "etcd.yaml"), settings.map((pair) => pair.join(": ")).join("\n"));
    member.start(null, "new", [`--config-file=${join(folder, "etcd.yaml")}`]);
    await member.awaitHealthy();
    assert.equal(await ctl(member, "get", "saved"), "saved\nyes\n");
    await until("spans were sent", 30_000, () =>
      /ECONNREFUSED.*spans were dropped/.test(logOf(member)),
    );
  });
});

describe("the program in the tarball", () => {
  it("serves as a service without a home, or any folder that is writable and executable", async (context) => {
    const socket = join(dirname(pathOf("etcd")), "notify");
    const manager = new Running(["python3", "-uc", MANAGER, socket], { timeoutMs: LIFETIME_MS });
    context.after(() => manager.child.kill("SIGKILL"));
    await until("the manager listens", 30_000, () => manager.stdout.includes("listening"));
    chmodSync(socket, 0o666);
    // A root with only the system's libraries, the program, and a place for data.
    const root = mkdtempSync(join(folder, "root-"));
    const sandbox = `mount -t tmpfs -o mode=755 none ${root} && cd ${root} && mkdir bin proc dev tmp
      mount --bind ${dirname(socket)} bin && mount -t proc none proc && mount -t tmpfs -o noexec none tmp
      touch dev/null && mount --bind /dev/null dev/null
      cp --parents /etc/ld.so.cache $(ldd bin/etcd | grep -o '/[^ ]*') /lib/*-linux-gnu/librt.so.1 . && mount -o remount,ro ${root}
      exec env -i NOTIFY_SOCKET=/bin/notify $(command -v chroot) --userspec=65534:65534 . /bin/etcd "$@" >&-`;
    const [client = "", peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const flags = [
      "--data-dir=/tmp/data",
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
    ];
    const member = new Running(["unshare", "--mount", "sh", "-ec", sandbox, "sh", ...flags], {
      timeoutMs: LIFETIME_MS,
    });
    context.after(() => member.child.kill("SIGKILL"));
    await until("the member is ready", 60_000, () => {
      assert.equal(member.child.exitCode, null, member.stderr);
      return manager.stdout.includes("READY");
    });
    assert.equal(manager.stdout, `listening\n${member.child.pid} READY=1\n`);
    assert.equal(await ctl({ endpoint: client }, "put", "a", "b"), "OK\n");
    member.child.kill("SIGTERM");
    assert.equal((await member.finished).code, 0);
  });

  it("fails as the manual says under systemd's MemoryDenyWriteExecute", async () => {
    const deny = `import ctypes, os, resource, sys
assert ctypes.CDLL(None).prctl(65, 1, 0, 0, 0) == 0, "PR_SET_MDWE needs Linux 6.3"
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
os.execv(sys.argv[1], sys.argv[1:])`;
    const denied = await run(["python3", "-c", deny, pathOf("etcd"), "--version"]);
    const manual = readFileSync(join(ROOT, "docs/three-machines.md"), "utf8");
    const [, message] =
      /it crashes with `(.+?)`/.exec(manual) ?? assert.fail("the manual has the message");
    assert.ok(denied.stderr.includes(message), denied.stderr);
    assert.equal((await run(bare("etcd", "--version"))).stderr, "");
  });

  it("is quorate under another name, with the SDKs of the stores for backups", async (context) => {
    symlinkSync(pathOf("etcd"), join(folder, "quorate"));
    const asked: string[] = [];
    const store = createServer((request, response) => {
      asked.push(request.url ?? "");
      response.writeHead(403).end();
    });
    await once(store.listen(0, "127.0.0.1"), "listening");
    context.after(() => store.close());
    const url = `http://127.0.0.1:${(store.address() as AddressInfo).port}`;
    const keys = ["AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b", "AZURE_STORAGE_KEY=Yw=="];
    for (const [kind, ...flags] of [
      ["s3", "--s3-bucket=in-s3", "--s3-region=r", "--s3-path-style"],
      ["azure", "--azure-account=a", "--azure-container=in-azure"],
    ] as const) {
      const where = [`--store=${kind}`, `--${kind}-endpoint=${url}`, "--cluster=kv", ...flags];
      const { stderr } = await run([
        "env",
        "-i",
        ...keys,
        join(folder, "quorate"),
        "archive",
        "status",
        ...where,
      ]);
      assert.ok(
        asked.some((path) => path.includes(`in-${kind}`)),
        stderr,
      );
    }
  });
});
