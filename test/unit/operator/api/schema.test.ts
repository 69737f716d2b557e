/** Properties that every schema has. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FLAG_NAMES } from "../../../../node/base/config/flags.ts";
import { OWNED_FLAGS } from "../../../../operator/api/owned-flags.ts";
import { RESOURCE_SCHEMAS } from "../../../../operator/api/schema/catalog.ts";
import type { Node, Rule } from "../../../../operator/api/schema/node.ts";

/** Every node of every resource with its path. */
const NODES: readonly (readonly [string, Node])[] = RESOURCE_SCHEMAS.flatMap((schema) => [
  ...nodesOf(schema.spec, `${schema.resource.kind}.spec`),
  ...nodesOf(schema.status, `${schema.resource.kind}.status`),
]);

function nodesOf(node: Node, path: string): (readonly [string, Node])[] {
  if (node.kind === "list" || node.kind === "map")
    return [[path, node], ...nodesOf(node.item, `${path}[]`)];
  if (node.kind !== "object") return [[path, node]];
  const fields = Object.entries(node.fields);
  return [[path, node], ...fields.flatMap(([name, field]) => nodesOf(field, `${path}.${name}`))];
}

function rules(): Rule[] {
  return [
    ...RESOURCE_SCHEMAS.flatMap((schema) => schema.rules),
    ...NODES.flatMap(([, node]) => node.rules ?? []),
  ];
}

describe("the schemas", () => {
  it("define six resources with hundreds of fields", () => {
    assert.equal(RESOURCE_SCHEMAS.length, 6);
    assert.ok(NODES.length > 250, `${NODES.length}`);
  });

  it("describe every field in a sentence", () => {
    const wrong = NODES.filter(([, { doc }]) => !/^[A-Z"a-z].*\.$/.test(doc) || doc.length < 10);
    assert.deepEqual(
      wrong.map(([path]) => path),
      [],
    );
  });

  it("limit every string, since the API server limits the cost of rules", () => {
    const unbounded = NODES.filter(
      ([, node]) =>
        node.kind === "string" &&
        node.enum === undefined &&
        node.format === undefined &&
        node.maxLength === undefined,
    );
    assert.deepEqual(
      unbounded.map(([path]) => path),
      [],
    );
  });

  it("have only defaults that their field accepts", () => {
    for (const [path, node] of NODES) {
      if (node.kind === "string" && typeof node.value === "string") {
        assert.ok(node.enum?.includes(node.value) ?? true, path);
        if (node.pattern !== undefined)
          assert.match(node.value, new RegExp(node.pattern.regex), path);
      }
      if (node.kind === "integer" && typeof node.value === "number") {
        assert.ok(
          node.value >= (node.minimum ?? 0) && node.value <= (node.maximum ?? Infinity),
          path,
        );
      }
      assert.ok(node.required === undefined || node.value === undefined, `${path} is both`);
    }
  });

  it("show only examples that the pattern accepts", () => {
    let shown = 0;
    for (const [path, node] of NODES) {
      if (node.kind !== "string" || node.pattern === undefined) continue;
      for (const [, example] of node.pattern.says.matchAll(/"([^"]+)"/g)) {
        shown++;
        assert.match(example ?? "", new RegExp(node.pattern.regex), path);
      }
    }
    assert.ok(shown > 20, `${shown}`);
  });

  it("have a message of one line for every rule", () => {
    for (const { rule, message } of rules()) {
      assert.doesNotMatch(rule + message, /\n/);
      assert.ok(message.length >= 20 && message.length <= 2048, message);
    }
    assert.ok(rules().length > 25);
  });
});

describe("the flags that the operator sets itself", () => {
  it("include all flags for files, addresses and membership", () => {
    const free = [...FLAG_NAMES.keys()].filter((name) => !OWNED_FLAGS.includes(name));
    const suspects = free.filter((name) =>
      /-file$|-urls?$|-dir$|^initial-cluster|^discovery(-srv|-endpoints|-token)?$|-tls$/.test(name),
    );
    // A cluster may set revocation lists: files that podTemplate mounts.
    assert.deepEqual(
      suspects.filter((name) => !name.endsWith("-crl-file")),
      [],
    );
  });
});
