/** Builds a tar archive in memory, in the POSIX format ustar, for `kubectl quorate report` and for the release's tarballs. */

const BLOCK_BYTES = 512;

export interface TarEntry {
  /** At most 100 bytes, with `/` as separator. The path of a folder ends with `/`. */
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly mode?: number;
}

/** Returns an archive in which all entries belong to root, and have the modification time `unixSeconds`. */
export function tar(entries: readonly TarEntry[], unixSeconds: number): Uint8Array {
  return Buffer.concat(tarParts(entries, unixSeconds));
}

/** Returns the same archive as `tar`, in pieces. The contents of the entries are not copied. */
export function tarParts(entries: readonly TarEntry[], unixSeconds: number): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const { path, bytes, mode = 0o644 } of entries) {
    parts.push(header(path, bytes.length, mode, unixSeconds), bytes);
    const paddingBytes = (BLOCK_BYTES - (bytes.length % BLOCK_BYTES)) % BLOCK_BYTES;
    parts.push(new Uint8Array(paddingBytes));
  }
  // Two empty blocks end the archive.
  parts.push(new Uint8Array(2 * BLOCK_BYTES));
  return parts;
}

/**
 * Builds an entry's header. The fields are written in this order: path, mode, user ID, group ID, size, modification time,
 * checksum, type ("5" for a folder, "0" for a file), and the format's name and version.
 */
function header(path: string, size: number, mode: number, unixSeconds: number): Uint8Array {
  const block = Buffer.alloc(BLOCK_BYTES);
  // The last byte of a numeric field stays zero, and ends the number.
  const writeOctal = (value: number, at: number, length: number): void => {
    block.write(value.toString(8).padStart(length - 1, "0"), at, "latin1");
  };
  if (Buffer.byteLength(path) > 100) throw new RangeError(`a path is too long for tar: ${path}`);
  block.write(path, 0, "utf8");
  writeOctal(mode, 100, 8);
  writeOctal(0, 108, 8);
  writeOctal(0, 116, 8);
  writeOctal(size, 124, 12);
  writeOctal(unixSeconds, 136, 12);
  // The checksum is computed with spaces in its own field.
  block.write("        ", 148, "latin1");
  block.write(path.endsWith("/") ? "5" : "0", 156, "latin1");
  block.write("ustar\u000000", 257, "latin1");
  const sum = block.reduce((total, byte) => total + byte, 0);
  block.write(`${sum.toString(8).padStart(6, "0")}\u0000 `, 148, "latin1");
  return block;
}
