// @needs next-kubernetes
/** `get --decode` and `history` show the objects that a real kube-apiserver has compressed, and still hide Secrets. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { ControlPlane } from "../support/control-plane.ts";

const CONFIG = {
  apiVersion: "apiserver.config.k8s.io/v1alpha1",
  kind: "StorageCompressionConfiguration",
  compressionResources: [{ resources: ["configmaps", "secrets"], algorithm: "Deflate" }],
};
const API = "/api/v1/namespaces/kube-system";
const PADDING = "padding ".repeat(2_000);

it("compressed objects are shown like any other", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1 });
  const endpoints = [cluster.member(0).clientUrl];
  await using client = new Client({ endpoints, timeoutMs: 60_000 });
  const file = join(cluster.folder, "compression.json");
  writeFileSync(file, JSON.stringify(CONFIG));
  const plane = await ControlPlane.start(endpoints, {
    end: "next",
    controllers: false,
    flags: [
      "--advertise-address=127.0.0.1",
      "--min-compatibility-version=1.38",
      `--storage-compression-config=${file}`,
    ],
  });
  try {
    const object = (color) => ({ metadata: { name: "web" }, data: { color, padding: PADDING } });
    const stringData = { password: "swordfish", padding: PADDING };
    for (const [method, path, body] of [
      ["POST", "configmaps", object("red")],
      ["PUT", "configmaps/web", object("blue")],
      ["POST", "secrets", { metadata: { name: "web" }, stringData }],
    ] as const)
      assert.ok((await plane.call(method, `${API}/${path}`, body)).status < 300, path);
  } finally {
    await plane.stop();
  }

  const [map, secret] = ["configmaps", "secrets"].map(
    (kind) => `/registry/${kind}/kube-system/web`,
  );
  for (const key of [map, secret])
    assert.ok((await client.kv.get(key)).value.length < PADDING.length / 10, key);
  const ctl = async (...args) =>
    (await command(["ctl", `--endpoints=${cluster.endpoints}`, ...args])).stdout;
  assert.match(await ctl("get", "--decode", map), /^ {2}color: blue$/m);
  assert.match(await ctl("history", map), /- +color: red\n.*\+ +color: blue/);
  assert.match(await ctl("get", "--decode", secret), /kind: Secret/);
  for (const words of [["get", "--decode"], ["history"]])
    assert.doesNotMatch(await ctl(...words, secret), /swordfish|c3dvcmRmaXNo/);
  assert.match(await ctl("get", "--decode", secret, "--show-secrets"), /c3dvcmRmaXNo/);
});
