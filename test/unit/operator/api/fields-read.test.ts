/** The operator reads every field of a spec. Otherwise an edit would be silently ignored. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RESOURCE_SCHEMAS } from "../../../../operator/api/schema/catalog.ts";
import type { Node } from "../../../../operator/api/schema/node.ts";
import { readTree } from "../../../support/scan.ts";

/** Fields that only need to be present, that the API server checks, or that have a single value. */
const UNREAD: ReadonlySet<string> = new Set(["operatorCA", "evenReplicas", "onQuorumLoss"]);

/** The operator's code except its schemas and the program of its Jobs, without comments and strings. */
const CODE = readTree(["operator"], /\.ts$/)
  .filter(({ path }) => !/^operator\/(api|transfer)\//.test(path))
  .map(({ text }) => text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/\/\/.*$/gm, ""))
  .join("\n")
  .replace(/"(?:[^"\\\n]|\\.)*"/g, '""');

/** Fields that the code reads neither as `.name` nor by destructuring. */
function unread(node: Node, path: string, code: string): string[] {
  if (node.kind === "list" || node.kind === "map") return unread(node.item, path, code);
  if (node.kind !== "object") return [];
  return Object.entries(node.fields).flatMap(([name, field]) => {
    const reads = new RegExp(`(\\.|[{,]\\s*)${name}\\b`);
    const own = reads.test(code) || UNREAD.has(name) ? [] : [`${path}.${name}`];
    return [...own, ...unread(field, `${path}.${name}`, code)];
  });
}

describe("every field of a spec", () => {
  for (const { resource, spec } of RESOURCE_SCHEMAS)
    it(`of ${resource.kind} is read by the operator`, () => {
      assert.deepEqual(unread(spec, resource.kind, CODE), []);
    });

  it("is reported as unread if only a longer name contains it", () => {
    const node: Node = {
      kind: "object",
      name: "A",
      doc: "",
      fields: { paused: { kind: "boolean", doc: "" }, size: { kind: "string", doc: "" } },
    };
    assert.deepEqual(unread(node, "A", "spec.pausedFor; const { size } = storage;"), ["A.paused"]);
  });
});
