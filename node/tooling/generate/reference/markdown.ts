/** Helpers that write the Markdown of the pages in docs/reference, for `npm run generate`. */

/** Explains the origin of a page to readers of its source. Browsers do not show it. */
export const GENERATED =
  "<!-- Written by `npm run generate`. Change the definitions in the code instead. -->";

/** Returns a table; empty if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const lines = [header, header.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.map(escapeCell).join(" | ")} |\n`).join("");
}

/** Joins the parts of a page, with a blank line between them. Empty parts are left out. */
export function page(...parts: readonly string[]): string {
  const texts = parts.map((part) => part.trimEnd()).filter((part) => part !== "");
  return `${texts.join("\n\n")}\n`;
}

export function code(text: string): string {
  return text === "" ? "" : `\`${text}\``;
}

/**
 * Puts backticks around the code in a help text: flags such as `--data-dir`, file names such as `<name>.json`, and the paths
 * `/metrics` and `/v3`. Help texts have no such markup, because terminals print them too.
 */
export function prose(help: string): string {
  return help.replaceAll(
    /(?<![`\w-])(--[a-z][a-z-]*[a-z]|<name>\.\w+|\/(?:metrics|v3)\b)/g,
    "`$1`",
  );
}

/** Escapes the bars in a table cell. An unescaped bar would end the cell, even in code. */
function escapeCell(text: string): string {
  return text.replaceAll("|", "\\|");
}
