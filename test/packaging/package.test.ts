/** The npm package, installed without the sources and with its declared dependencies only. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { MemberClient } from "../support/client.ts";
import { freePorts } from "../support/cluster.ts";
import { clientPrograms, installPackage } from "../support/package.ts";
import { run, succeed, until } from "../support/tools.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const PACKAGE = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  readonly version: string;
  readonly bin: Readonly<Record<string, string>>;
};

/** The package is installed here, away from the sources. */
const home = mkdtempSync(join(tmpdir(), "quorate-package-"));
const installed = join(home, "node_modules", "quorate");
const launcher = join(installed, "node", "bin", "quorate.js");

/** Starts a member from the package. After `body`, stops it with SIGTERM and checks its exit code. */
async function withPackagedMember(
  dataDir: string,
  body: (client: MemberClient) => Promise<void>,
): Promise<void> {
  const [clientPort, peerPort] = await freePorts(2);
  const client = `http://127.0.0.1:${clientPort}`;
  const peer = `http://127.0.0.1:${peerPort}`;
  const flags = [
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  const member: ChildProcess = spawn(process.execPath, [launcher, ...flags]);
  let log = "";
  member.stderr?.setEncoding("utf8").on("data", (text: string) => (log += text));
  const ended = once(member, "exit");
  const connection = new MemberClient(client.replace("http://", ""));
  try {
    await until("the packaged member is ready", 20_000, () => {
      assert.equal(member.exitCode, null, log);
      return log.includes("ready to serve client requests");
    });
    await body(connection);
  } finally {
    connection.close();
    member.kill("SIGTERM");
  }
  assert.deepEqual(await ended, [0, null], log);
  assert.match(log, /"msg":"stopped"/);
}

const key = Buffer.from("greeting");
const value = Buffer.from("hello");

describe("the package", () => {
  before(() => installPackage(home, { builds: true }));
  after(() => rmSync(home, { recursive: true, force: true }));

  it("contains the compiled product and the launcher, but neither sources nor tests", () => {
    for (const path of [
      "node/bin/quorate.js",
      "dist/bin/quorate.js",
      "dist/src/client/client.d.ts",
    ])
      assert.ok(existsSync(join(installed, path)), path);
    const files = readdirSync(installed, { recursive: true, encoding: "utf8" });
    const sources = files.filter((path) => /(?<!\.d)\.ts$/.test(path) || path.startsWith("test"));
    assert.deepEqual(sources, []);
  });

  it("has no dependency that needs a newer Node than the package itself", () => {
    const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
      readonly packages: Readonly<
        Record<string, { readonly engines?: { readonly node?: string } }>
      >;
    };
    const oldestOf = (range = ""): number => Number(/^\s*>=\s*(\d+)/.exec(range)?.[1] ?? 0);
    const own = oldestOf(packages[""]?.engines?.node);
    const newer = Object.entries(packages).filter(
      ([, { engines }]) => oldestOf(engines?.node) > own,
    );
    assert.deepEqual(newer, []);
  });

  it("prints its version", async () => {
    const { code, stdout } = await run([process.execPath, launcher, "--version"]);
    assert.equal(code, 0);
    assert.match(stdout, new RegExp(`^quorate ${PACKAGE.version}\n`));
    const operator = join(dirname(launcher), "quorate-operator.js");
    const text = await succeed([process.execPath, operator, "--version"]);
    assert.match(text, new RegExp(`^quorate-operator ${PACKAGE.version}\n`));
    const plugin = join(dirname(launcher), "kubectl-quorate.js");
    assert.match(await succeed([process.execPath, plugin, "--help"]), /kubectl quorate status/);
  });

  it("has a build of each program that it installs", () => {
    const missing = Object.keys(PACKAGE.bin).filter(
      (name) => !existsSync(join(installed, "dist/bin", `${name}.js`)),
    );
    assert.deepEqual(missing, []);
  });

  it("has a plugin that finds `quorate`, to complete the commands of `ctl`", async () => {
    const program = join(home, "node_modules/.bin/kubectl_complete-quorate");
    const words = ["ctl", "kv", "--", "endp"];
    assert.match(await succeed([process.execPath, program, ...words]), /^endpoint\b/);
  });

  it("runs commands, and loads their modules on demand", async () => {
    for (const words of [["snapshot", "restore"], ["snapshot", "save"], ["hashkv"], ["wal"]]) {
      const { code, stdout, stderr } = await run([process.execPath, launcher, ...words, "--help"]);
      assert.deepEqual([code, stderr], [0, ""]);
      assert.match(stdout, new RegExp(`^Usage: quorate ${words.join(" ")} `));
    }
    const unknown = await run([process.execPath, launcher, "snapshto"]);
    assert.equal(unknown.code, 2);
    assert.match(unknown.stderr, /did you mean 'snapshot'\?/);
  });

  it("serves, and keeps its data after a restart", async () => {
    const dataDir = join(home, "data");
    await withPackagedMember(dataDir, async (client) => {
      await client.call("KV/Put", { key, value });
    });
    await withPackagedMember(dataDir, async (client) => {
      const { kvs } = (await client.call("KV/Range", { key })) as { kvs: { value: Buffer }[] };
      assert.deepEqual(
        kvs.map((found) => found.value.toString()),
        ["hello"],
      );
    });
  });

  it("caches the code of the frequent commands after one has connected, and replaces a damaged cache", async () => {
    await withPackagedMember(join(home, "data-of-ctl"), async ({ endpoint }) => {
      const folder = mkdtempSync(join(home, "cache-"));
      const env = { NODE_COMPILE_CACHE: folder, ETCDCTL_ENDPOINTS: endpoint };
      const ctl = (...words: string[]) =>
        succeed([process.execPath, launcher, "ctl", ...words], { env });
      const caches = () => globSync(join(folder, "*/frequent-*"));
      await ctl("get", "--help");
      assert.deepEqual(caches(), []);
      await ctl("put", "k", '{"a":1}');
      const [cache, ...others] = caches();
      assert.deepEqual(others, []);
      const { ino, size } = statSync(cache);
      assert.equal(await ctl("get", "k"), 'k\n{"a":1}\n');
      assert.equal(statSync(cache).ino, ino, "V8 has accepted the cache");
      truncateSync(cache, Math.floor(size / 2));
      assert.match(await ctl("get", "k", "--decode"), /"a": 1/);
      assert.ok(statSync(cache).size > size / 2);
    });
  });

  it("has frequent commands that load Node's modules at their first use", async () => {
    await withPackagedMember(join(home, "data-of-lock"), async ({ endpoint }) => {
      const named = `--endpoints=${endpoint.replace("127.0.0.1", "localhost")}`;
      const lock = [process.execPath, launcher, "ctl", named, "lock", "l", "--", "sh", "-c"];
      const { code, stdout, stderr } = await run([...lock, "echo held; exit 7"]);
      assert.deepEqual([code, stdout], [7, "held\n"], stderr);
    });
  });

  it("contains the client library with types: the examples of the manual compile and run", async () => {
    await withPackagedMember(join(home, "data-of-examples"), async ({ endpoint }) => {
      const files = clientPrograms("docs/client-library.md", endpoint).map((code, at) => {
        const file = join(home, `example-${at}.mjs`);
        writeFileSync(file, code.replace('"quorate-client"', '"quorate"'));
        return file;
      });
      const strict =
        "--ignoreConfig --allowJs --checkJs --strict --noEmit --skipLibCheck false --target es2024 --lib es2024,esnext.disposable";
      const compiler = join(ROOT, "node_modules", "typescript", "bin", "tsc");
      const types = ["--types", "node", "--typeRoots", join(ROOT, "node_modules", "@types")];
      for (const modules of ["node16", "nodenext", "preserve --moduleResolution bundler"]) {
        const options = [...strict.split(" "), "--module", ...modules.split(" "), ...types];
        await succeed([process.execPath, compiler, ...options, ...files]);
      }
      for (const file of files) {
        const { code, stdout, stderr } = await run([process.execPath, file]);
        assert.equal(code, 0, `${file}: ${stdout}${stderr}`);
      }
    });
  });
});
