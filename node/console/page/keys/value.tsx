/** The console's components that show a key's value, and its difference from the previous version. */
import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { ValueDiff } from "../../../../src/reports/history-report.ts";
import type { ShownValue, ValueFormat } from "../../../../src/reports/shown-value.ts";
import { bytes } from "../base/format.ts";
import { Gaps } from "../base/states.tsx";

/** A value with more lines than this is rendered as one text node, without colors and line numbers. */
const COLORED_LINES_MAX = 2_000;
/**
 * Matches a line of JSON or YAML that begins with a field. The groups are the indentation, with any list dashes, and the name.
 */
const FIELD = /^([ -]{0,200})("[^"]{0,200}"|[\w./-]{1,200})(?=:(?: |$))/;
/** The CSS class for a line of a unified diff, by its first character. */
const DIFF_CLASSES: Readonly<Record<string, string>> = {
  "+": "added",
  "-": "removed",
  "@": "hunk",
};

export const FORMAT_NAMES: Readonly<Record<ValueFormat, string>> = {
  text: "Text",
  json: "JSON",
  binary: "Binary",
  "kubernetes-protobuf": "Kubernetes, protobuf",
  "kubernetes-json": "Kubernetes, JSON",
  "kubernetes-cbor": "Kubernetes, CBOR",
  encrypted: "Encrypted",
};

export function Value({ value }: { readonly value: ShownValue }): VNode {
  const { text, format, isCut, isHidden, gaps } = value;
  const content = useMemo(() => {
    // Splits off at most one line more than the limit, which is enough to tell that the value exceeds it.
    const lines = text.split("\n", COLORED_LINES_MAX + 1);
    if (format === "binary") return <div class="dump">{text}</div>;
    if (lines.length > COLORED_LINES_MAX) return <div>{text}</div>;
    const hasFields = format === "json" || format.startsWith("kubernetes");
    return lines.map((line, at) => (
      <div key={at} class="line">
        {hasFields ? withColoredField(line) : line}
      </div>
    ));
  }, [text, format]);
  if (value.bytes === 0) return <p class="more">The value is empty.</p>;
  return (
    <>
      <pre class="code" tabIndex={0}>
        {content}
      </pre>
      {isCut && <p class="more">Only the beginning of this {bytes(value.bytes)} value is shown.</p>}
      {isHidden && (
        <p class="more">
          The content of this Secret is hidden. Start the console with <code>--show-secrets</code>{" "}
          to see it.
        </p>
      )}
      <Gaps gaps={gaps} />
    </>
  );
}

export function Diff({ diff: { lines, isCut } }: { readonly diff: ValueDiff }): VNode {
  if (lines.length === 0) {
    return (
      <p class="more">
        {isCut
          ? "The value is too large to compare in full. Its beginning is unchanged."
          : "No visible difference from the previous version."}
      </p>
    );
  }
  return (
    <>
      <pre class="code diff" tabIndex={0}>
        {lines.map((line, at) => (
          <div key={at} class={DIFF_CLASSES[line.charAt(0)]}>
            {line}
          </div>
        ))}
      </pre>
      {isCut && <p class="more">There may be more differences than are shown.</p>}
    </>
  );
}

function withColoredField(line: string): ComponentChildren {
  const [found, indentation, name] = FIELD.exec(line) ?? [];
  if (found === undefined) return line;
  return (
    <>
      {indentation}
      <span class="field">{name}</span>
      {line.slice(found.length)}
    </>
  );
}
