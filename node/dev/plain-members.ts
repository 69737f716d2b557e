/**
 * Turns the private members of classes into plain properties with unique names. V8's middle tier, which runs a member's code
 * for its first thousands of requests, compiles each write to a `#field` as a generic call. That costs 3 to 5% of the throughput.
 */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { relative } from "node:path";
import { type AnyNode, parse } from "acorn";
import { fullAncestor } from "acorn-walk";
import type { Plugin } from "esbuild";

/** Plain properties can be listed, and so logged. Code that keeps secrets in fields must not be among these. */
const REQUEST_PATH =
  /^dist\/(?:src\/(?:api|backend|base|grpc|lease|mvcc|raft|state-machine|wal)|node\/(?:consensus|member|peer|recorder|rpc|stats|storage))\//;

export const plainMembers: Plugin = {
  name: "plain-members",
  setup(build) {
    build.onLoad({ filter: /\.js$/ }, async ({ path }) => {
      const file = relative(".", path);
      if (!REQUEST_PATH.test(file)) return null;
      return { contents: withPlainMembers(file, await readFile(path, "utf8")) };
    });
  },
};

/** `file` only makes the names unique, since a class may extend one in another file. */
export function withPlainMembers(file: string, source: string): string {
  const edits: { readonly start: number; readonly end: number; readonly text: string }[] = [];
  const program = parse(source, { ecmaVersion: "latest", sourceType: "module" });
  fullAncestor(program, (node, _, ancestors) => {
    const member = namedBy(node);
    if (member?.type !== "PrivateIdentifier") return;
    const owner = ancestors.findLast((outer) => declares(outer, member.name));
    const suffix = createHash("sha256").update(`${file}:${owner?.start}`).digest("hex");
    const name = `${member.name}$${suffix.slice(0, 6)}`;
    const text = node.type === "BinaryExpression" ? `"${name}"` : name;
    edits.push({ start: member.start, end: member.end, text });
  });
  return edits
    .toSorted((a, b) => b.start - a.start)
    .reduce((code, { start, end, text }) => code.slice(0, start) + text + code.slice(end), source);
}

/** The part of a node where a private name may stand: `a.#b`, `#b = 0`, `#b() {}`, or `#b in a`. */
function namedBy(node: AnyNode): AnyNode | null {
  if (node.type === "MemberExpression") return node.property;
  if (node.type === "PropertyDefinition" || node.type === "MethodDefinition") return node.key;
  return node.type === "BinaryExpression" ? node.left : null;
}

function declares(node: AnyNode, name: string): boolean {
  if (node.type !== "ClassBody") return false;
  return node.body
    .map(namedBy)
    .some((key) => key?.type === "PrivateIdentifier" && key.name === name);
}
