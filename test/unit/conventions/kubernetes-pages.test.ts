/** The pages about Kubernetes name commands, fields, objects and files that exist. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { RESOURCE_SCHEMAS } from "../../../operator/api/schema/catalog.ts";
import type { Node } from "../../../operator/api/schema/node.ts";
import { ROTATE_ANNOTATION } from "../../../operator/cluster/plan/security/ca-rotation.ts";
import { RETRY_ANNOTATION } from "../../../operator/cluster/plan/rollout/rollout-rollback.ts";
import { clusterNames } from "../../../operator/cluster/model/names.ts";
import { readArguments } from "../../../operator/plugin/arguments.ts";
import { BLOCKS, TEXT } from "../../support/kubernetes-pages.ts";
import { ROOT, readTree } from "../../support/scan.ts";

const LINES = BLOCKS.flatMap((code) =>
  code.split("\n").map((line) => line.replace(/\s+# .*$/, "")),
);

/** Fields that the schema does not have, or that have another type. */
function unknown(value: unknown, node: Node | undefined, path: string): string[] {
  if (node === undefined) return [path];
  // In a merge patch, null removes a field.
  if (node.kind === "opaque" || value === null) return [];
  if (node.kind === "list" && Array.isArray(value))
    return value.flatMap((item) => unknown(item, node.item, `${path}[]`));
  if (node.kind !== "object" && node.kind !== "map") return typeof value === "object" ? [path] : [];
  if (typeof value !== "object") return [path];
  return Object.entries(value).flatMap(([name, held]) =>
    unknown(held, node.kind === "map" ? node.item : node.fields[name], `${path}.${name}`),
  );
}

function specOf(kind: string): Node | undefined {
  return RESOURCE_SCHEMAS.find(({ resource }) => resource.kind === kind)?.spec;
}

describe("the pages about Kubernetes", () => {
  it("use commands that the plugin accepts", () => {
    const commands = LINES.filter((line) => line.startsWith("kubectl quorate "));
    assert.ok(commands.length >= 10);
    for (const command of commands) readArguments(command.split(/\s+/).slice(2));
  });

  it("never install the operator with the default image, which is not published", () => {
    const installing = readTree(["docs", "charts"], /\.md$/)
      .map(({ text }) => text)
      .concat(TEXT)
      .flatMap((text) => text.replaceAll("\\\n", "").split("\n"))
      .filter((line) =>
        /^helm install .*quorate-operator|^[^`]*apply.*install\.yaml|^sed .*install\.yaml|^images: /.test(
          line,
        ),
      );
    assert.ok(installing.length >= 4);
    assert.deepEqual(
      installing.filter((line) => !line.includes("$REPOSITORY")),
      [],
    );
  });

  it("patch fields that exist", () => {
    const patches = LINES.flatMap(
      (line) => /kubectl patch qc kv .* -p '(.*)'/.exec(line)?.[1] ?? [],
    );
    assert.ok(patches.length >= 4);
    for (const patch of patches) {
      const { spec, ...rest } = JSON.parse(patch) as { spec: object };
      assert.deepEqual(unknown(spec, specOf("QuorateCluster"), "spec"), [], patch);
      assert.deepEqual(rest, {});
    }
  });

  it("have manifests that match the schema", () => {
    const manifests = [...TEXT.matchAll(/<<END\n([\s\S]*?)^END/gm)]
      .map(([, manifest = ""]) => parse(manifest) as { kind: string; spec: object })
      // Only a real API server has the schema of a pod. The conformance test applies it there.
      .filter(({ kind }) => kind !== "Pod");
    assert.deepEqual(
      manifests.map(({ kind }) => kind),
      ["QuorateCluster", "QuorateBackupStore", ...Array<string>(5).fill("QuorateUser")],
    );
    for (const { kind, spec } of manifests)
      assert.deepEqual(unknown(spec, specOf(kind), "spec"), []);
    assert.deepEqual(unknown({ replica: 3 }, specOf("QuorateCluster"), "spec"), ["spec.replica"]);
  });

  it("name files, objects and annotations correctly", () => {
    const paths = TEXT.matchAll(/(?:manifests|charts)\/[\w./-]*\w/g);
    for (const [path] of paths) assert.ok(existsSync(join(ROOT, path)), path);
    const names = [...Object.values(clusterNames("kv")), ROTATE_ANNOTATION, RETRY_ANNOTATION];
    for (const name of names) assert.ok(TEXT.includes(name), name);
  });

  it("name the setting that limits clients behind a load balancer, where a NetworkPolicy cannot", () => {
    const paragraph = /^`allowedClients`.*(?:\n.+)*/m.exec(TEXT)?.[0] ?? "";
    assert.match(paragraph, /loadBalancerSourceRanges/);
  });
});
