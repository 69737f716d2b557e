// @needs python
/** OpenStack's client etcd3gw parses each HTTP chunk of a watch by itself, and stops without a word if that fails. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { runPython } from "./support/python.ts";

async function watchAll(tls: Pki | null): Promise<void> {
  const cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    ...(tls === null ? {} : { tls }),
  });
  try {
    const files =
      tls === null ? [] : ["ca.pem", "client.pem", "client.key"].map((name) => tls.path(name));
    const { stdout, stderr, code } = await runPython("large_watch.py", [
      cluster.member(0).endpoint,
      ...files,
    ]);
    assert.equal(stdout, "large 6\nsmall 2000\nhistory 2006\n", stderr);
    assert.equal(code, 0);
  } finally {
    await cluster.stop();
  }
}

describe("etcd3gw receives every event of a watch, with values of 1 MB or thousands at once", () => {
  it("without TLS", async () => await watchAll(null));

  it("with mutual TLS", async (context) => {
    const folder = mkdtempSync(join(tmpdir(), "etcd3gw-"));
    context.after(() => rmSync(folder, { recursive: true }));
    await watchAll(new Pki(folder));
  });
});
