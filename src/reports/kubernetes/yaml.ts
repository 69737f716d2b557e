/** YAML that kubectl reads back as the same object, and that cannot control a terminal. */
import { Document, Scalar, visit } from "yaml";
import type { Tree } from "./tree.ts";

/** As in `printable`, and the two characters that YAML forbids. */
const UNSAFE = /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;
/** Go's parser takes more for a number than YAML 1.1 does, and ignores underscores in it. */
const GO_NUMBER = /^[-+]?(0[box][\da-f]+|(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?)$/i;
/** A merge key, a tab outside of a block, or a block whose indentation parsers disagree about. */
const AMBIGUOUS = /^<<$|^\s|^[^\n\t]*\t[^\n]*$/;

/** Eight times that of an object with 40,000 lines at a depth of 25, such as a very large definition of a custom resource. */
const EFFORT_MAX = 200_000_000;

/** Throws if the tree is so deep and wide that writing it would take minutes. */
export function yamlText(tree: Tree): string {
  if (effortOf(tree, 1) > EFFORT_MAX) throw new RangeError("too deep for YAML");
  const document = new Document(tree, { compat: "yaml-1.1", aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_key, node) {
      if (typeof node.value === "string" && needsQuotes(node.value))
        node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  const text = document.toString({ lineWidth: 0, doubleQuotedAsJSON: true });
  return text.replaceAll(UNSAFE, (found) => {
    const code = (found.codePointAt(0) ?? 0).toString(16);
    return code.length > 4 ? `\\U${code.padStart(8, "0")}` : `\\u${code.padStart(4, "0")}`;
  });
}

/** The library copies a line, with its indentation, once for each level above it. */
function effortOf(tree: Tree, depth: number): number {
  if (typeof tree === "string") return tree.split("\n").length * depth ** 2;
  const children = typeof tree === "object" && tree !== null ? Object.values(tree) : [];
  return children.reduce((sum: number, child) => sum + effortOf(child, depth + 1), depth ** 2);
}

function needsQuotes(text: string): boolean {
  return (
    text.search(UNSAFE) >= 0 || AMBIGUOUS.test(text) || GO_NUMBER.test(text.replaceAll("_", ""))
  );
}
