// @needs control-plane
/** A real kube-apiserver, with the flags and the permissions that docs/kubernetes-applications.md gives it. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import type { QuorateUser } from "../../operator/api/gen/types.ts";
import { ROOT } from "../support/scan.ts";
import { Cluster } from "../support/cluster.ts";
import { codeBlocks, sectionOf } from "../support/markdown.ts";
import { issue, Pki } from "../support/tls.ts";
import { run, tool } from "../support/tools.ts";
import { ControlPlane } from "../support/control-plane.ts";

const PAGE = readFileSync(join(ROOT, "docs/kubernetes-applications.md"), "utf8");
const [manifest = "", flagLines = ""] = codeBlocks(sectionOf(PAGE, "kube-apiserver")).map(
  ({ code }) => code,
);
const USER = parse(/<<END\n([\s\S]*)^END/m.exec(manifest)?.[1] ?? "") as QuorateUser;

/** Creates the user, and the files of its Secret. Turns authentication on. */
async function createUser(cluster: Cluster, pki: Pki): Promise<void> {
  const { name } = USER.metadata;
  const grants = (USER.spec.permissions ?? []).map(({ key, prefix, access = "ReadWrite" }) => {
    const range = key ?? `${prefix} --prefix`;
    return `role grant-permission ${name} ${access.toLowerCase()} ${range}`;
  });
  for (const command of [
    "user add root --no-password",
    "user grant-role root root",
    `user add ${name} --no-password`,
    `role add ${name}`,
    ...grants,
    `user grant-role ${name} ${name}`,
    "auth enable",
  ]) {
    const connection = [`--endpoints=${cluster.member(0).clientUrl}`, ...pki.clientFlags];
    const { code, stderr } = await run([tool("etcdctl"), ...connection, ...command.split(" ")]);
    assert.equal(code, 0, `${command}: ${stderr}`);
  }
  const pair = issue(pki.authority, { commonName: name, uses: ["client"] });
  pki.replace("ca.crt", pki.trusted);
  pki.replace("tls.crt", pair.certificate);
  pki.replace("tls.key", pair.key);
}

describe("kube-apiserver as a user with a prefix", () => {
  it("becomes ready, writes and lists, and is denied nothing", async (context) => {
    const pki = new Pki(mkdtempSync(join(tmpdir(), "conformance-user-")));
    context.after(() => rmSync(pki.folder, { recursive: true }));
    const cluster = await Cluster.start({ product: "quorate", members: 3, tls: pki });
    context.after(() => cluster.stop());
    await createUser(cluster, pki);
    const flags = flagLines
      .replaceAll("/etc/kv", pki.folder)
      .split("\n")
      .filter((flag) => flag !== "" && !flag.startsWith("--etcd-servers="));
    const urls = cluster.members.map(({ clientUrl }) => clientUrl);
    const plane = await ControlPlane.start(urls, { controllers: false, flags });
    try {
      const path = "/api/v1/namespaces/kube-system/configmaps";
      const created = await plane.call("POST", path, { metadata: { name: "greeting" } });
      assert.equal(created.status, 201);
      assert.match(JSON.stringify((await plane.call("GET", path)).body), /"greeting"/);
      const log = readFileSync(join(plane.folder, "kube-apiserver.log"), "utf8");
      assert.equal(/.*permission denied.*/i.exec(log)?.[0], undefined);
    } finally {
      await plane.stop();
    }
  });
});
