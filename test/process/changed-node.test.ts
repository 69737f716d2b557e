/** The fallbacks for a Node whose private interfaces have changed. node/DESIGN.md lists them. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, commandOf, preloaded } from "../support/cluster.ts";
import { PATIENT } from "../support/patient.ts";
import { issue, newAuthority, Pki } from "../support/tls.ts";

const command = preloaded(import.meta.resolve("../support/changed-node-preload.ts"));

async function writeAndRead(client: Client): Promise<void> {
  const [key, value] = [randomBytes(32), randomBytes(900_000)];
  await client.kv.put(key, value);
  assert.ok(value.equals((await client.kv.get(key))?.value ?? Buffer.of()));
}

it("members replicate and serve without private interfaces", async (t) => {
  const cluster = await Cluster.start({ product: "quorate", members: 2, command });
  t.after(() => cluster.stop());
  for (const { endpoint } of cluster.members) {
    await using client = new Client({ endpoints: [endpoint], ...PATIENT });
    await writeAndRead(client);
  }
});

it("a member without private interfaces serves TLS, and rejects the client of another CA", async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-changed-node-"));
  const pki = new Pki(folder.path);
  const cluster = await Cluster.start({ product: "quorate", members: 1, command, tls: pki });
  t.after(() => cluster.stop());
  const { clientUrl } = cluster.member(0);
  const tls = { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
  await using client = new Client({ endpoints: [clientUrl], tls, ...PATIENT });
  await writeAndRead(client);
  pki.client = issue(newAuthority("other"), { commonName: "client", uses: ["client"] });
  await assert.rejects(pki.get(`${clientUrl}/health`), { code: /ECONNRESET|EPIPE|ERR_SSL/ });
  await writeAndRead(client);
});

it("a member leaves out a flag that a later V8 has dropped, and keeps the others", async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-changed-node-"));
  const [node = "", ...script] = commandOf("quorate");
  const [later, preload] = [join(folder.path, "node"), join(folder.path, "preload.cjs")];
  const program = `#!/bin/sh
    case "$*" in
      --v8-options) "${node}" --v8-options | grep -v -e "--parallel-scavenge " ;;
      *--no-parallel-scavenge*) echo "bad option" >&2; exit 9 ;;
      *) exec "${node}" "$@" ;;
    esac`;
  writeFileSync(later, program, { mode: 0o700 });
  writeFileSync(
    preload,
    `process.execPath = "${later}"; Object.defineProperty(process.versions, "v8", { value: "99.0.0" });`,
  );
  const words = [node, `--require=${preload}`, ...script];
  const cluster = await Cluster.start({ product: "quorate", members: 1, command: words });
  t.after(() => cluster.stop());
  const line = readFileSync(`/proc/${cluster.member(0).pid}/cmdline`, "utf8");
  assert.match(line, /--max-semi-space-size=8.*--no-allocation-site-pretenuring/);
});
