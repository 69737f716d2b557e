/** The static and the dynamic table of HPACK (RFC 7541 sections 2.3 and 4, appendix A). */

/** Maximum size of the client's table. This is HTTP/2's default, so SETTINGS_HEADER_TABLE_SIZE is not sent. */
export const TABLE_BYTES_MAX = 4096;
/** Added to the size of each entry (section 4.1). */
export const ENTRY_OVERHEAD_BYTES = 32;
export const STATIC_COUNT = 61;

/** Names and values in turn. Entry i of the RFC begins at (i - 1) * 2. */
// prettier-ignore
const STATIC: readonly string[] = [
  ":authority", "", ":method", "GET", ":method", "POST", ":path", "/", ":path", "/index.html",
  ":scheme", "http", ":scheme", "https", ":status", "200", ":status", "204", ":status", "206",
  ":status", "304", ":status", "400", ":status", "404", ":status", "500", "accept-charset", "",
  "accept-encoding", "gzip, deflate", "accept-language", "", "accept-ranges", "", "accept", "",
  "access-control-allow-origin", "", "age", "", "allow", "", "authorization", "",
  "cache-control", "", "content-disposition", "", "content-encoding", "", "content-language", "",
  "content-length", "", "content-location", "", "content-range", "", "content-type", "",
  "cookie", "", "date", "", "etag", "", "expect", "", "expires", "", "from", "", "host", "",
  "if-match", "", "if-modified-since", "", "if-none-match", "", "if-range", "",
  "if-unmodified-since", "", "last-modified", "", "link", "", "location", "", "max-forwards", "",
  "proxy-authenticate", "", "proxy-authorization", "", "range", "", "referer", "", "refresh", "",
  "retry-after", "", "server", "", "set-cookie", "", "strict-transport-security", "",
  "transfer-encoding", "", "user-agent", "", "vary", "", "via", "", "www-authenticate", "",
];

export function staticName(index: number): string {
  return STATIC[(index - 1) * 2] as string;
}

export function staticValue(index: number): string {
  return STATIC[(index - 1) * 2 + 1] as string;
}

/** The most entries that fit into TABLE_BYTES_MAX. A power of two. */
const SLOTS = TABLE_BYTES_MAX / ENTRY_OVERHEAD_BYTES;
const MASK = SLOTS - 1;

/** A ring buffer, so that an insertion moves no other entry. */
export class DynamicTable {
  readonly #names: string[] = Array.from<string>({ length: SLOTS }).fill("");
  readonly #values: string[] = Array.from<string>({ length: SLOTS }).fill("");
  /** Index of the next insertion. */
  #next = 0;
  #count = 0;
  #bytes = 0;
  #bytesMax = TABLE_BYTES_MAX;

  get count(): number {
    return this.#count;
  }

  /** Size of all entries with their overhead; at most the current maximum, which is at most TABLE_BYTES_MAX. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The newest entry has age 0. `age` must be less than `count`. */
  name(age: number): string {
    return this.#names[(this.#next - 1 - age) & MASK] as string;
  }

  value(age: number): string {
    return this.#values[(this.#next - 1 - age) & MASK] as string;
  }

  /** An entry larger than the table empties it and is not stored (section 4.4). */
  insert(name: string, value: string): void {
    const bytes = name.length + value.length + ENTRY_OVERHEAD_BYTES;
    this.#evictTo(this.#bytesMax - bytes);
    if (bytes > this.#bytesMax) return;
    this.#names[this.#next] = name;
    this.#values[this.#next] = value;
    this.#next = (this.#next + 1) & MASK;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Changes the maximum size. `bytesMax` must be at most TABLE_BYTES_MAX. */
  resize(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    this.#evictTo(bytesMax);
  }

  #evictTo(bytes: number): void {
    while (this.#count > 0 && this.#bytes > bytes) {
      const slot = (this.#next - this.#count) & MASK;
      this.#bytes -=
        (this.#names[slot] as string).length +
        (this.#values[slot] as string).length +
        ENTRY_OVERHEAD_BYTES;
      this.#names[slot] = "";
      this.#values[slot] = "";
      this.#count--;
    }
  }
}
