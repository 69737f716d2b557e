/** Collects the rows of a range that asks for another order than ascending keys, and sorts them. */
import { compareBytes, type Key } from "../base/bytes.ts";
import type { RangeQuery, RowTarget } from "./range.ts";
import { valueOf } from "./record.ts";
import type { Leaf } from "./tree-node.ts";
import type { CachedRecord } from "./value-cache.ts";
import { Version } from "./version.ts";

/** A row of the result. The fields are those of `Version`: `main` is the mod revision, and `create` the create revision. */
export interface SelectedRow {
  readonly key: Key;
  readonly main: number;
  readonly sub: number;
  readonly create: number;
  readonly version: number;
  /** Null if the record is not in memory. */
  readonly record: Uint8Array | null;
}

/** A walk over the index calls `select` for each row of the range. The reader then calls `sorted`. */
export class Selection implements RowTarget {
  /** In key order. */
  readonly versions: Version[] = [];

  select(
    leaf: Leaf,
    slot: number,
    main: number,
    sub: number,
    create: number,
    version: number,
    cached: CachedRecord | null,
  ): void {
    this.versions.push(new Version(leaf.keyAt(slot), create, main, sub, version, cached));
  }

  /** The rows within the limit, in the query's order. To sort by value, `records` must have the record of each version. */
  sorted(query: RangeQuery, records: readonly Uint8Array[] | null): SelectedRow[] {
    const indexes = this.versions.map((_, at) => at);
    const compare = this.#comparator(query, records ?? []);
    indexes.sort(query.sortOrder === "descend" ? (a, b) => compare(b, a) : compare);
    if (query.limit > 0 && indexes.length > query.limit) indexes.length = query.limit;
    return indexes.map((at) => {
      const row = this.versions[at] as Version;
      if (records === null) return row;
      const { key, main, sub, create, version } = row;
      return { key, main, sub, create, version, record: records[at] ?? null };
    });
  }

  /** Returns a function that compares two rows in ascending order. Its arguments are indexes into `versions`. */
  #comparator(query: RangeQuery, records: readonly Uint8Array[]): (a: number, b: number) => number {
    const by = (numberOf: (row: Version) => number): ((a: number, b: number) => number) => {
      const column = this.versions.map(numberOf);
      return (a, b) => (column[a] as number) - (column[b] as number);
    };
    switch (query.sortTarget) {
      case "key": // `versions` is already in key order
        return (a, b) => a - b;
      case "version":
        return by(({ version }) => version);
      case "create":
        return by(({ create }) => create);
      case "mod":
        return by(({ main }) => main);
      case "value": {
        const values = records.map((record) => valueOf(record));
        return (a, b) => compareBytes(values[a] as Uint8Array, values[b] as Uint8Array);
      }
    }
  }
}
