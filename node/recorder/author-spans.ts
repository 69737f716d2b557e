/**
 * The in-memory table behind authors.ts, which records who changed a key.
 *
 * The spans are packed into one buffer in the order of their revisions. A span's position is its index there. Each span has:
 *
 * ```
 * offset  0  8 bytes  last revision of the span, as a big-endian double
 *         8  2 bytes  number of its revisions
 *        10  2 bytes  ID of its author: an index into the list of names
 * ```
 * A name encodes an author as the digit of the ChangeCause followed by the user, such as `1alice`.
 */
import type { ChangeAuthor } from "../../src/api/gen/history.ts";
import {
  type KeptStretches,
  positionOf,
  type Stretches,
} from "../replica/storage/kept-stretches.ts";

export const SPAN_BYTES = 12;
/** The offsets of the second and third field of a span. */
const LENGTH_AT = 8;
const NAME_ID_AT = 10;
/** This many spans take 18 MiB. Further spans are not recorded until some are dropped. */
export const SPANS_MAX: number = 1_536 * 1024;
const SPAN_REVISIONS_MAX = 0xffff;
const NAMES_MAX = 16_384;
const NAME_CHARACTERS_MAX = 512 * 1024;
const INITIAL_SPANS = 64;

/**
 * A span is a range of consecutive revisions with the same author. The table therefore grows only where the author changes. A
 * revision that no span covers has an unknown author.
 */
export class AuthorSpans implements Stretches {
  count = 0;
  #view = new DataView(new ArrayBuffer(INITIAL_SPANS * SPAN_BYTES));
  #names: string[] = [];
  #idsByName = new Map<string, number>();
  #nameCharacters = 0;
  /** The author of the last span; null if that span must not be extended. */
  #lastAuthor: ChangeAuthor | null = null;

  get names(): readonly string[] {
    return this.#names;
  }

  /** The newest revision that is covered; 0 if there is none. */
  get end(): number {
    return this.count === 0 ? 0 : this.endOf(this.count - 1);
  }

  /** Whether the list of names is more than half full, by the number of names or by their total length. */
  get isShortOfNames(): boolean {
    return this.#names.length > NAMES_MAX / 2 || this.#nameCharacters > NAME_CHARACTERS_MAX / 2;
  }

  /** Returns the last revision of the span at this position. */
  endOf(position: number): number {
    return this.#view.getFloat64(position * SPAN_BYTES);
  }

  /** The spans from this position on. Valid until the next change. */
  bytesFrom(position: number): Uint8Array {
    const { buffer } = this.#view;
    return new Uint8Array(buffer, position * SPAN_BYTES, (this.count - position) * SPAN_BYTES);
  }

  find(revision: number): ChangeAuthor | null {
    const position = positionOf(this, revision);
    if (position === this.count || revision < this.#firstRevisionOf(position)) return null;
    const name = this.#names[this.#view.getUint16(position * SPAN_BYTES + NAME_ID_AT)];
    if (name === undefined) return null;
    return { user: name.slice(1), cause: Number(name.charAt(0)) as ChangeAuthor["cause"] };
  }

  /**
   * Records the author of `revision`, which must be above `end`. Extends the last span if possible, and otherwise starts a new
   * one. If there is no room for the span or the name, the author stays unknown.
   */
  add(revision: number, author: ChangeAuthor): void {
    if (this.#lastAuthor?.user === author.user && this.#lastAuthor.cause === author.cause) {
      const at = (this.count - 1) * SPAN_BYTES;
      const length = this.#view.getUint16(at + LENGTH_AT);
      if (this.#view.getFloat64(at) === revision - 1 && length < SPAN_REVISIONS_MAX) {
        this.#view.setFloat64(at, revision);
        this.#view.setUint16(at + LENGTH_AT, length + 1);
        return;
      }
    }
    const id = this.#findOrAddName(`${author.cause}${author.user}`);
    if (id === null || !this.#reserve(1)) return;
    const at = this.count++ * SPAN_BYTES;
    this.#view.setFloat64(at, revision);
    this.#view.setUint16(at + LENGTH_AT, 1);
    this.#view.setUint16(at + NAME_ID_AT, id);
    this.#lastAuthor = author;
  }

  /**
   * Loads a part of the saved file: appends `names` to the list of names, and replaces the spans from `position` on with `spans`.
   * Returns false if the saved data does not fit the existing spans and names.
   */
  restore(position: number, names: readonly string[], spans: Uint8Array): boolean {
    const added = spans.length / SPAN_BYTES;
    if (position > this.count || !Number.isInteger(added)) return false;
    // Each saved name must be new, and so get the next ID.
    for (const name of names) {
      const nextId = this.#names.length;
      if (this.#findOrAddName(name) !== nextId) return false;
    }
    this.count = position;
    if (!this.#reserve(added)) return false;
    new Uint8Array(this.#view.buffer).set(spans, position * SPAN_BYTES);
    this.count += added;
    return true;
  }

  /** Forgets the revisions above this one. */
  cutAfter(revision: number): void {
    const position = positionOf(this, revision + 1);
    if (position === this.count) return;
    // How many revisions remain of the first span that ends above `revision`.
    const length = revision - this.#firstRevisionOf(position) + 1;
    this.#lastAuthor = null;
    this.count = length > 0 ? position + 1 : position;
    if (length <= 0) return;
    this.#view.setFloat64(position * SPAN_BYTES, revision);
    this.#view.setUint16(position * SPAN_BYTES + LENGTH_AT, length);
  }

  /**
   * Drops the spans that are no longer needed, and the names that only those spans used. The spans that stay, which move to the
   * front, are those at the positions listed in `old` and all from the position `recentFrom` on.
   */
  keep({ recentFrom, old }: KeptStretches): void {
    const view = this.#view;
    const namesBefore = this.#names;
    const countBefore = this.count;
    // The new ID for each previous ID; -1 until a kept span uses the name.
    const newIds = new Int32Array(namesBefore.length).fill(-1);
    this.#names = [];
    this.#idsByName = new Map();
    this.#nameCharacters = 0;
    this.count = 0;
    const move = (position: number): void => {
      const from = position * SPAN_BYTES;
      const to = this.count++ * SPAN_BYTES;
      const id = view.getUint16(from + NAME_ID_AT);
      if (newIds[id] === -1) newIds[id] = this.#addName(namesBefore[id] ?? "");
      view.setFloat64(to, view.getFloat64(from));
      view.setUint16(to + LENGTH_AT, view.getUint16(from + LENGTH_AT));
      view.setUint16(to + NAME_ID_AT, newIds[id] ?? NAMES_MAX);
    };
    for (const position of old) move(position);
    for (let position = recentFrom; position < countBefore; position++) move(position);
  }

  #firstRevisionOf(position: number): number {
    return this.endOf(position) - this.#view.getUint16(position * SPAN_BYTES + LENGTH_AT) + 1;
  }

  /** Returns the name's ID, or null if the name is new and there is no room for it. */
  #findOrAddName(name: string): number | null {
    const known = this.#idsByName.get(name);
    if (known !== undefined) return known;
    const isFull =
      this.#names.length === NAMES_MAX || this.#nameCharacters + name.length > NAME_CHARACTERS_MAX;
    return isFull ? null : this.#addName(name);
  }

  #addName(name: string): number {
    this.#idsByName.set(name, this.#names.length);
    this.#nameCharacters += name.length;
    return this.#names.push(name) - 1;
  }

  /** Makes room for this many more spans. Returns false if the total would exceed `SPANS_MAX`. */
  #reserve(spans: number): boolean {
    const needed = this.count + spans;
    if (needed * SPAN_BYTES <= this.#view.byteLength) return true;
    if (needed > SPANS_MAX) return false;
    const grown = new Uint8Array(Math.min(SPANS_MAX, Math.ceil(needed * 1.5)) * SPAN_BYTES);
    grown.set(this.bytesFrom(0));
    this.#view = new DataView(grown.buffer);
    return true;
  }
}
