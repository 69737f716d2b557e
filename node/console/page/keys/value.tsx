/** The console's components that show a key's value, and its difference from the previous version. */
import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { ValueDiff } from "../../../../src/reports/history-report.ts";
import type { ShownValue, ValueFormat } from "../../../../src/reports/shown-value.ts";
import { bytes } from "../base/format.ts";
import { Gaps } from "../base/states.tsx";
import { ExactValue, type VersionId } from "./exact-value.tsx";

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

/** Matches what the server has escaped in a text, for the sake of terminals: a backslash, or a series of bytes. */
const ESCAPED = /\\\\|(?:\\x[\da-f]{2})+/g;
/** Persian, Indic scripts, and emoji need these two joiners. Other invisible characters could hide or reorder text. */
const NOT_JOINER = /[^\u200c\u200d]/gu;

export const FORMAT_NAMES: Readonly<Record<ValueFormat, string>> = {
  text: "Text",
  json: "JSON",
  binary: "Binary",
  "kubernetes-protobuf": "Kubernetes, protobuf",
  "kubernetes-json": "Kubernetes, JSON",
  "kubernetes-cbor": "Kubernetes, CBOR",
  encrypted: "Encrypted",
};

/** Turns the server's escapes back into text. An invisible character becomes its code, such as ⟨U+001B⟩. */
function unescaped(text: string): string {
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  const codeOf = (one: string): string =>
    `⟨U+${(one.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}⟩`;
  return text.replaceAll(ESCAPED, (found) => {
    if (found === "\\\\") return "\\";
    const codes = Uint8Array.from(found.split("\\x").slice(1), (hex) => Number.parseInt(hex, 16));
    return decoder.decode(codes).replaceAll(NOT_JOINER, codeOf);
  });
}

/** Returns the text to show, and sentences about how it differs from the stored value. */
function readable({ text, format, isCut, bytes: size }: ShownValue): {
  text: string;
  notes: string[];
} {
  const notes = isCut
    ? [
        `Only the beginning of this ${bytes(size)} value is shown. A copy or a download has all of it.`,
      ]
    : [];
  if (format !== "text") return { text, notes };
  let shown = unescaped(text);
  const hasOnlyCrLf = shown.includes("\n") && !/(?<!⟨U\+000D⟩)\n/.test(shown);
  if (hasOnlyCrLf) {
    shown = shown.replaceAll("⟨U+000D⟩\n", "\n");
    notes.push("The lines end with CR LF.");
  }
  if (shown.includes("⟨U+")) notes.push("Invisible characters are shown by their codes, in ⟨ ⟩.");
  return { text: shown, notes };
}

export function Value({ value, ...version }: VersionId & { readonly value: ShownValue }): VNode {
  const { format, isHidden, gaps } = value;
  const { text, notes } = useMemo(() => readable(value), [value.text, format, value.bytes]);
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
      {notes.length > 0 && <p class="more">{notes.join(" ")}</p>}
      {!isHidden && <ExactValue {...version} />}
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

export function Diff({
  diff: { lines, isCut },
  isText,
}: {
  readonly diff: ValueDiff;
  readonly isText: boolean;
}): VNode {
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
            {isText ? unescaped(line) : line}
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
