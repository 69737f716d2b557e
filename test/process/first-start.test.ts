/** A first start that fails leaves nothing behind, and one with settings that have no effect serves. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { MemberClient } from "../support/client.ts";
import { Cluster, commandOf, freePorts } from "../support/cluster.ts";
import { run } from "../support/tools.ts";

const home = mkdtempSync(join(tmpdir(), "quorate-first-start-"));
after(() => rmSync(home, { recursive: true, force: true }));

const [client = "", peer = "", taken = ""] = (await freePorts(3)).map(
  (port) => `http://127.0.0.1:${port}`,
);
const URLS: readonly string[] = [
  `--listen-client-urls=${client}`,
  `--advertise-client-urls=${client}`,
  `--listen-peer-urls=${peer}`,
];

/** Resolves with the paths in `cwd` afterwards. */
async function fail(cwd: string, cause: RegExp, ...flags: readonly string[]): Promise<string[]> {
  const command = [...commandOf("quorate"), ...URLS, ...flags];
  const { code, stderr } = await run(command, { cwd, timeoutMs: 120_000 });
  assert.equal(code, 1, stderr);
  assert.match(stderr, cause);
  return readdirSync(cwd, { recursive: true, encoding: "utf8" }).toSorted();
}

describe("a first start", () => {
  it("leaves nothing behind if its port for clients is in use", async () => {
    await using other = createServer().listen(Number(new URL(taken).port), "127.0.0.1");
    await once(other, "listening");
    const cwd = mkdtempSync(join(home, "case-"));
    const flags = [`--listen-client-urls=${taken}`, "--peer-auto-tls"];
    assert.deepEqual(await fail(cwd, /cannot listen on .*EADDRINUSE/, ...flags), []);
  });

  it("removes the directories that it has created, and only those", async () => {
    const cwd = mkdtempSync(join(home, "case-"));
    mkdirSync(join(cwd, "disk"));
    writeFileSync(join(cwd, "disk", "letter"), "dear");
    const flags = ["--data-dir=disk/a/b", "--wal-dir=logs/a", `--initial-cluster=other=${peer}`];
    const left = await fail(cwd, /does not include this member/, ...flags);
    assert.deepEqual(left, ["disk", "disk/letter"]);
  });

  it("ignores TLS files that no URL uses, creates the directory of a rotated log, and can do without tokens", async () => {
    const log = join(home, "new", "member.log");
    const tls = ["--cert-file=absent.pem", "--key-file=absent.key"];
    const flags = [...tls, "--enable-log-rotation", `--log-outputs=${log}`, "--auth-token="];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    const root = new MemberClient(cluster.member(0).endpoint);
    try {
      await root.call("Auth/UserAdd", { name: "root", password: "secret" });
      await root.call("Auth/UserGrantRole", { user: "root", role: "root" });
      await root.call("Auth/AuthEnable", {});
      const login = root.call("Auth/Authenticate", { name: "root", password: "secret" });
      await assert.rejects(login, /authentication failed/);
    } finally {
      root.close();
      await cluster.stop();
    }
    assert.match(readFileSync(log, "utf8"), /absent\.pem.*ignoring TLS files that no URL uses/);
  });
});
