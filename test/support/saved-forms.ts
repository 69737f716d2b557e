/** A text as editors and shells save it. */

/** By the name of the form. `text` ends with a newline. */
export function savedForms(text: string): ReadonlyMap<string, Buffer> {
  const windows = text.replaceAll("\n", "\r\n");
  const utf16 = (each: string): Buffer => Buffer.from(each, "utf16le");
  return new Map([
    ["a byte-order mark", Buffer.from(`\ufeff${text}`)],
    ["CRLF", Buffer.from(windows)],
    ["CR CR LF", Buffer.from(text.replaceAll("\n", "\r\r\n"))],
    ["blank lines at the end", Buffer.from(`${windows}\r\n \r\n`)],
    ["UTF-16 as PowerShell writes it", utf16(`\ufeff${windows}`)],
    ["UTF-16, big-endian", utf16(`\ufeff${text}`).swap16()],
  ]);
}
