/** How the launcher fetches Node where the installed one is too old: with the real npm, from a registry of this test. */
import { deepEqual, equal, match } from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { ROOT } from "../support/scan.ts";
import { type Finished, run, succeed } from "../support/tools.ts";

const NAME = `node-linux-${process.arch}`;
const MANIFEST = "node/bin/bundled/package.json";
const OLD_NODE = `--import=data:text/javascript,Object.defineProperty(process.versions,"node",{value:"20.0.0"})`;
const manifest = JSON.parse(readFileSync(join(ROOT, MANIFEST), "utf8")) as {
  readonly optionalDependencies: Readonly<Record<string, string>>;
  readonly integrity: Readonly<Record<string, string>>;
};

interface Installation {
  readonly root: string;
  /** Runs a file of node/bin as if on Node 20. */
  start(file: string): Promise<Finished>;
  /** Makes the package expect the registry's archive. */
  pin(): void;
  fetched(): string[];
  readonly requests: readonly string[];
}

/** The launcher, and a registry whose `node` is a script that prints "started". */
async function install(context: TestContext): Promise<Installation> {
  const root = mkdtempSync(join(tmpdir(), "quorate-fetch-"));
  context.after(() => rmSync(root, { recursive: true, force: true }));
  cpSync(join(ROOT, "node/bin"), join(root, "node/bin"), { recursive: true });
  writeFileSync(join(root, "package.json"), '{"type":"module"}');
  const modules = join(root, "node/bin/bundled/node_modules");
  rmSync(modules, { recursive: true, force: true });
  mkdirSync(modules);

  const version = manifest.optionalDependencies[NAME] ?? "";
  mkdirSync(join(root, "package/bin"), { recursive: true });
  writeFileSync(join(root, "package/package.json"), JSON.stringify({ name: NAME, version }));
  writeFileSync(join(root, "package/LICENSE"), "");
  writeFileSync(join(root, "package/bin/node"), "#!/bin/sh\necho started\n", { mode: 0o755 });
  await succeed(["tar", "-czf", join(root, "node.tgz"), "-C", root, "package"]);
  const archive = readFileSync(join(root, "node.tgz"));
  const integrity = `sha512-${createHash("sha512").update(archive).digest("base64")}`;

  const requests: string[] = [];
  const server = createServer(({ url = "", headers }, response) => {
    requests.push(url);
    const dist = { tarball: `http://${headers.host}/node.tgz`, integrity };
    const versions = { [version]: { name: NAME, version, dist } };
    response.end(url === "/node.tgz" ? archive : JSON.stringify({ name: NAME, versions }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const env = {
    npm_config_registry: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    npm_config_noproxy: "127.0.0.1",
    npm_config_update_notifier: "false",
    npm_config_cache: join(root, "cache"),
  };
  return {
    root,
    start: (file) =>
      run([process.execPath, OLD_NODE, join(root, "node/bin", file)], { env, timeoutMs: 120_000 }),
    pin: () =>
      writeFileSync(
        join(root, MANIFEST),
        JSON.stringify({ ...manifest, integrity: { [NAME]: integrity } }),
      ),
    fetched: () => readdirSync(modules),
    requests,
  };
}

test("the package expects the archives of Node that package-lock.json names", () => {
  const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
    readonly packages: Readonly<Record<string, { readonly integrity: string }>>;
  };
  const locked = Object.keys(manifest.optionalDependencies).map((name) => [
    name,
    packages[`node_modules/${name}`]?.integrity,
  ]);
  deepEqual(manifest.integrity, Object.fromEntries(locked));
});

test("two first commands at once both run, and leave one Node", async (context) => {
  const quorate = await install(context);
  quorate.pin();
  const both = await Promise.all([quorate.start("quorate.js"), quorate.start("quorate.js")]);
  for (const { stdout, stderr } of both) equal(stdout, "started\n", stderr);
  deepEqual(quorate.fetched(), [NAME]);
});

test("another archive under the same version is not run, and does not fail the installation", async (context) => {
  const quorate = await install(context);
  equal((await quorate.start("postinstall.js")).code, 0);
  const { code, stdout, stderr } = await quorate.start("quorate.js");
  deepEqual([code, stdout, quorate.fetched()], [2, "", []]);
  match(stderr, /has the checksum sha512-\S+, not sha512-/);
});

test("completion waits for no download, and uses the Node that another command has fetched", async (context) => {
  const quorate = await install(context);
  quorate.pin();
  equal((await quorate.start("kubectl-complete-quorate.js")).code, 2);
  deepEqual(quorate.requests, []);
  await quorate.start("kubectl-quorate.js");
  equal((await quorate.start("kubectl-complete-quorate.js")).stdout, "started\n");
});

test("the install script links Node for the scripts of a checkout, but not in an installed package", async (context) => {
  const quorate = await install(context);
  quorate.pin();
  const link = join(quorate.root, "node_modules/.bin/node");
  await quorate.start("postinstall.js");
  deepEqual([quorate.fetched(), existsSync(link)], [[NAME], false]);
  writeFileSync(join(quorate.root, "node/main.ts"), "");
  await quorate.start("postinstall.js");
  equal(await succeed([link]), "started\n");
});
