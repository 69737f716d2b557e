/**
 * Writes a stored Kubernetes object as YAML, to show it to a user. kubectl reads the YAML back as the same object, and the text
 * has no characters that could control a terminal.
 */
import { Document, Scalar, visit } from "yaml";
import type { Tree } from "./tree.ts";

/** Control and invisible characters, except newline and tab, and the two characters that YAML forbids. */
const UNSAFE = /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;
/** What Go's parser reads as a number. It accepts more forms than YAML 1.1 does, and ignores underscores. */
const GO_NUMBER = /^[-+]?(0[box][\da-f]+|(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?)$/i;
/**
 * Strings that a parser may misread unless they are quoted:
 *
 * - `<<`, which is YAML's merge key.
 * - A string that begins with white space. As a block, it would have an indentation that parsers disagree about.
 * - A single line that contains a tab.
 */
const AMBIGUOUS = /^<<$|^\s|^[^\n\t]*\t[^\n]*$/;

/**
 * The limit for `effortOf`: eight times the effort for 40,000 lines at a depth of 25, as in a very large
 * CustomResourceDefinition.
 */
const EFFORT_MAX = 200_000_000;

/** Returns the tree as YAML. Throws if the tree is so deep and wide that writing it would take minutes. */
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

/** Estimates the work of writing a tree. The library copies each line, with its indentation, once for each level above it. */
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
