/** YAML that kubectl reads back as the same object, and that cannot control a terminal. */
import { Document, Scalar, visit } from "yaml";
import type { Tree } from "./tree.ts";

/** As in `printable`, and the two characters that YAML forbids. */
const UNSAFE = /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;
/** Go's parser takes more for a number than YAML 1.1 does, and ignores underscores in it. */
const GO_NUMBER = /^[-+]?(0[box][\da-f]+|(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?)$/i;
/** A merge key, a tab outside of a block, or a block whose indentation parsers disagree about. */
const AMBIGUOUS = /^<<$|^\s|^[^\n]*\t[^\n]*$/;

export function yamlText(tree: Tree): string {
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

function needsQuotes(text: string): boolean {
  return (
    text.search(UNSAFE) >= 0 || AMBIGUOUS.test(text) || GO_NUMBER.test(text.replaceAll("_", ""))
  );
}
