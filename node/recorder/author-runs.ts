/**
 * Which user has made which revision, in memory. Consecutive revisions with the same user and cause share one run, so the record
 * grows only where the author changes. A revision that no run covers has an unknown author.
 *
 * ```
 * offset  0  8 bytes  last revision of the run, as a big-endian double
 *         8  2 bytes  number of its revisions
 *        10  2 bytes  position of its author in the list of names
 * ```
 * A name is the digit of a ChangeCause, followed by the user.
 */
import type { ChangeAuthor } from "../../src/api/gen/history.ts";
import { type Kept, positionOf, type Stretches } from "./kept-stretches.ts";

export const RUN_BYTES = 12;
/** The offsets of the second and third field of a run. The position of a name in the list is also called its ID. */
const LENGTH_AT = 8;
const NAME_ID_AT = 10;
/** This many runs take 18 MiB. Further runs are not recorded until some are dropped. */
export const RUNS_MAX: number = 1_536 * 1024;
const RUN_REVISIONS_MAX = 0xffff;
const NAMES_MAX = 16_384;
const NAME_CHARACTERS_MAX = 512 * 1024;
const INITIAL_RUNS = 64;

export class AuthorRuns implements Stretches {
  count = 0;
  #view = new DataView(new ArrayBuffer(INITIAL_RUNS * RUN_BYTES));
  #names: string[] = [];
  #ids = new Map<string, number>();
  #characters = 0;
  /** The author of the last run; null if that run must not be extended. */
  #last: ChangeAuthor | null = null;

  get names(): readonly string[] {
    return this.#names;
  }

  /** The newest revision that is covered; 0 if there is none. */
  get end(): number {
    return this.count === 0 ? 0 : this.endOf(this.count - 1);
  }

  /** Whether there may be no room for another author's name. */
  get isShortOfNames(): boolean {
    return this.#names.length > NAMES_MAX / 2 || this.#characters > NAME_CHARACTERS_MAX / 2;
  }

  endOf(position: number): number {
    return this.#view.getFloat64(position * RUN_BYTES);
  }

  /** The runs from this position on. Valid until the next change. */
  bytesFrom(position: number): Uint8Array {
    const { buffer } = this.#view;
    return new Uint8Array(buffer, position * RUN_BYTES, (this.count - position) * RUN_BYTES);
  }

  find(revision: number): ChangeAuthor | null {
    const position = positionOf(this, revision);
    if (position === this.count || revision < this.#firstOf(position)) return null;
    const name = this.#names[this.#view.getUint16(position * RUN_BYTES + NAME_ID_AT)];
    if (name === undefined) return null;
    return { user: name.slice(1), cause: Number(name.charAt(0)) as ChangeAuthor["cause"] };
  }

  /** `revision` must be above `end`. */
  add(revision: number, author: ChangeAuthor): void {
    if (this.#last?.user === author.user && this.#last.cause === author.cause) {
      const at = (this.count - 1) * RUN_BYTES;
      const length = this.#view.getUint16(at + LENGTH_AT);
      if (this.#view.getFloat64(at) === revision - 1 && length < RUN_REVISIONS_MAX) {
        this.#view.setFloat64(at, revision);
        this.#view.setUint16(at + LENGTH_AT, length + 1);
        return;
      }
    }
    const id = this.#findOrAddName(`${author.cause}${author.user}`);
    if (id === null || !this.#reserve(1)) return;
    const at = this.count++ * RUN_BYTES;
    this.#view.setFloat64(at, revision);
    this.#view.setUint16(at + LENGTH_AT, 1);
    this.#view.setUint16(at + NAME_ID_AT, id);
    this.#last = author;
  }

  /**
   * Replaces the runs from `position` on with saved runs. Returns false if the saved data does not fit the existing runs and
   * names.
   */
  restore(position: number, names: readonly string[], runs: Uint8Array): boolean {
    const added = runs.length / RUN_BYTES;
    if (position > this.count || !Number.isInteger(added)) return false;
    // Each saved name must be new, and so get the next ID.
    for (const name of names) {
      const nextId = this.#names.length;
      if (this.#findOrAddName(name) !== nextId) return false;
    }
    this.count = position;
    if (!this.#reserve(added)) return false;
    new Uint8Array(this.#view.buffer).set(runs, position * RUN_BYTES);
    this.count += added;
    return true;
  }

  /** Forgets the revisions above this one. */
  cutAfter(revision: number): void {
    const position = positionOf(this, revision + 1);
    if (position === this.count) return;
    // How many revisions remain of the first run that ends above `revision`.
    const length = revision - this.#firstOf(position) + 1;
    this.#last = null;
    this.count = length > 0 ? position + 1 : position;
    if (length <= 0) return;
    this.#view.setFloat64(position * RUN_BYTES, revision);
    this.#view.setUint16(position * RUN_BYTES + LENGTH_AT, length);
  }

  /**
   * Keeps the runs at the positions in `old`, and all from `recentFrom` on, by moving them to the front. Drops the other runs,
   * and the names that only those used.
   */
  keep({ recentFrom, old }: Kept): void {
    const view = this.#view;
    const namesBefore = this.#names;
    const countBefore = this.count;
    // The new ID for each previous ID; -1 until a kept run uses the name.
    const newIds = new Int32Array(namesBefore.length).fill(-1);
    this.#names = [];
    this.#ids = new Map();
    this.#characters = 0;
    this.count = 0;
    const move = (position: number): void => {
      const from = position * RUN_BYTES;
      const to = this.count++ * RUN_BYTES;
      const id = view.getUint16(from + NAME_ID_AT);
      if (newIds[id] === -1) newIds[id] = this.#addName(namesBefore[id] ?? "");
      view.setFloat64(to, view.getFloat64(from));
      view.setUint16(to + LENGTH_AT, view.getUint16(from + LENGTH_AT));
      view.setUint16(to + NAME_ID_AT, newIds[id] ?? NAMES_MAX);
    };
    for (const position of old) move(position);
    for (let position = recentFrom; position < countBefore; position++) move(position);
  }

  #firstOf(position: number): number {
    return this.endOf(position) - this.#view.getUint16(position * RUN_BYTES + LENGTH_AT) + 1;
  }

  /** Returns the name's ID, or null if the name is new and there is no room for it. */
  #findOrAddName(name: string): number | null {
    const known = this.#ids.get(name);
    if (known !== undefined) return known;
    const isFull =
      this.#names.length === NAMES_MAX || this.#characters + name.length > NAME_CHARACTERS_MAX;
    return isFull ? null : this.#addName(name);
  }

  #addName(name: string): number {
    this.#ids.set(name, this.#names.length);
    this.#characters += name.length;
    return this.#names.push(name) - 1;
  }

  #reserve(runs: number): boolean {
    const needed = this.count + runs;
    if (needed * RUN_BYTES <= this.#view.byteLength) return true;
    if (needed > RUNS_MAX) return false;
    const grown = new Uint8Array(Math.min(RUNS_MAX, Math.ceil(needed * 1.5)) * RUN_BYTES);
    grown.set(this.bytesFrom(0));
    this.#view = new DataView(grown.buffer);
    return true;
  }
}
