const PLAIN = /^[ -$&-~]*$/;

/** The value of `grpc-message`: UTF-8, with `%` and each byte outside printable ASCII as %XX. */
export function encodeStatusText(text: string): string {
  if (PLAIN.test(text)) return text;
  let out = "";
  for (const byte of Buffer.from(text, "utf8")) {
    const plain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    out += plain
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return out;
}
