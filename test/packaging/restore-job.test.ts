// @needs released-node
/** A restore Job copies the operator's program into the members' image, and the image of 0.5.0 has Node 24. */
import assert from "node:assert/strict";
import { cpSync, globSync, mkdirSync, mkdtempDisposableSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import lock from "../../package-lock.json" with { type: "json" };
import { Cluster, commandOf } from "../support/cluster.ts";
import { putMany, readAll, withClient } from "../support/members.ts";
import { installPackage } from "../support/package.ts";
import { importsOf, readTree, resolveImport, ROOT } from "../support/scan.ts";
import { succeed, tool } from "../support/tools.ts";

it("the built quorate-operator verifies and restores a backup on Node 24", async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), "restore-job-"));
  await installPackage(home.path);
  // What the Job's init container copies from /opt/quorate.
  const copy = join(home.path, "mnt/operator/quorate");
  for (const path of ["package.json", "node/bin", "dist"])
    cpSync(join(home.path, "node_modules/quorate", path), join(copy, path), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(copy, "node_modules"));
  const claim = join(home.path, "mnt/backups");
  mkdirSync(claim);
  const program = [tool("released-node"), join(copy, "node/bin/quorate-operator.js"), "transfer"];
  const transfer = (...args: string[]): Promise<string> =>
    succeed([...program, ...args, "--store=claim", `--claim-root=${claim}`]);

  await using source = await Cluster.start({ product: "quorate", members: 1 });
  const written = await withClient(source.member(0), (client) => putMany(client, "k", 50, 8_000));
  const owner = ["--backup-namespace=data", "--backup-name=b", "--backup-uid=1", "--cluster=kv"];
  await transfer("backup", ...owner, "--path=kv/", `--endpoints=${source.member(0).clientUrl}`);
  const key = `--key=${globSync("kv/**/*.gz", { cwd: claim }).join()}`;
  await transfer("verify", key);

  await using restored = await Cluster.prepare({ product: "quorate", members: 1 });
  const member = restored.member(0);
  await transfer(
    "restore",
    key,
    "--nonce=1",
    `--data-dir=${member.dataDir}`,
    `--member=${member.name}`,
    `--initial-cluster=${restored.initialCluster}`,
    "--initial-cluster-token=restored",
    `--peer-urls=${member.peerUrl}`,
    `--quorate=${commandOf("quorate").join(" ")}`,
  );
  restored.restart(member);
  await member.awaitHealthy();
  assert.deepEqual(await withClient(member, readAll), written);
});

it("no package in the image needs more than Node 24, because that Job loads the stores' SDKs", () => {
  const newer = Object.entries(lock.packages).filter(
    ([path, { dev, engines }]) =>
      path !== "" && !dev && Number(/^\s*>=\s*(\d+)/.exec(engines?.node ?? "")?.[1]) > 24,
  );
  assert.deepEqual(newer, []);
});

it("no source of quorate-operator names a function that Node 24 lacks", () => {
  const texts = new Map(
    readTree(["src", "node", "operator"], /\.ts$/).map(({ path, text }) => [path, text]),
  );
  const imported = new Set(["operator/main.ts"]);
  for (const path of imported)
    for (const name of importsOf(texts.get(path) ?? "")) imported.add(resolveImport(path, name));
  assert.ok(imported.has("operator/transfer/restore.ts"));
  const isNewer = (path) => /getOrInsert|node:ffi|zlib\b.*\bcrc32c/.test(texts.get(path) ?? "");
  assert.deepEqual([...imported].filter(isNewer), []);
});
