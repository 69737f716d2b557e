/**
 * An esbuild plugin that turns private class members (`#name`) into plain properties with unique names. After a start, V8's
 * mid-tier compiler handles the first thousands of requests, and it compiles each write to a `#field` as a generic call. That
 * costs about 4% of the processor time. To build without this plugin, set QUORATE_KEEP_PRIVATE=1.
 */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { relative } from "node:path";
import { type AnyNode, parse } from "acorn";
import { fullAncestor } from "acorn-walk";
import { type Plugin, transform } from "esbuild";

/**
 * The folders whose code serves requests. Only these are rewritten. Plain properties can be listed, and therefore logged, so
 * classes that keep secrets in fields must be outside these folders.
 */
const REQUEST_PATH =
  /^(?:dist\/)?(?:src\/(?:api|backend|base|grpc|lease|mvcc|raft|state-machine|wal)|node\/(?:consensus|member|peer|recorder|rpc|stats|storage))\//;

export const plainMembers: Plugin = {
  name: "plain-members",
  setup(build) {
    if (process.env["QUORATE_KEEP_PRIVATE"] === "1") return;
    build.onLoad({ filter: /\.[jt]s$/ }, async ({ path }) => {
      const file = relative(".", path);
      if (!REQUEST_PATH.test(file)) return null;
      const source = await readFile(path, "utf8");
      const script = file.endsWith(".ts") ? await withoutTypes(source) : source;
      return { contents: withPlainMembers(file, script) };
    });
  },
};

async function withoutTypes(source: string): Promise<string> {
  const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } };
  return (await transform(source, { loader: "ts", tsconfigRaw })).code;
}

/**
 * Replaces each `#name` with `name$` and a hash of its class's file and position. So a class and its subclass, even one in
 * another file, can still use the same private name. `file` serves only for that hash.
 */
export function withPlainMembers(file: string, source: string): string {
  const edits: { readonly start: number; readonly end: number; readonly text: string }[] = [];
  const program = parse(source, { ecmaVersion: "latest", sourceType: "module" });
  fullAncestor(program, (node, _, ancestors) => {
    const member = nameNodeOf(node);
    if (member?.type !== "PrivateIdentifier") return;
    const owner = ancestors.findLast((outer) => declaresPrivateName(outer, member.name));
    const suffix = createHash("sha256").update(`${file}:${owner?.start}`).digest("hex");
    const name = `${member.name}$${suffix.slice(0, 6)}`;
    // `#b in a` becomes `"b$…" in a`, which needs quotes.
    const text = node.type === "BinaryExpression" ? `"${name}"` : name;
    edits.push({ start: member.start, end: member.end, text });
  });
  // The edits are applied from the end, so that the offsets of the remaining ones stay valid.
  return edits
    .toSorted((a, b) => b.start - a.start)
    .reduce((code, { start, end, text }) => code.slice(0, start) + text + code.slice(end), source);
}

/** Returns the part of a node that may be a private name: `a.#b`, `#b = 0`, `#b() {}`, or `#b in a`. */
function nameNodeOf(node: AnyNode): AnyNode | null {
  if (node.type === "MemberExpression") return node.property;
  if (node.type === "PropertyDefinition" || node.type === "MethodDefinition") return node.key;
  return node.type === "BinaryExpression" ? node.left : null;
}

function declaresPrivateName(node: AnyNode, name: string): boolean {
  if (node.type !== "ClassBody") return false;
  return node.body
    .map(nameNodeOf)
    .some((key) => key?.type === "PrivateIdentifier" && key.name === name);
}
