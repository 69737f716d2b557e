/** The keys and values at one revision, as the checkers derive them from the events of the whole history. */
import type { KeyValue } from "../../../src/api/gen/mvcc.ts";

export interface Row {
  readonly key: string;
  readonly value: string;
  readonly create: number;
  readonly mod: number;
  readonly version: number;
  readonly lease: bigint;
}

/** One change. `row` is null for a deletion. */
export interface Change {
  readonly key: string;
  readonly row: Row | null;
}

export class State {
  readonly #rows = new Map<string, Row>();

  get(key: string): Row | null {
    return this.#rows.get(key) ?? null;
  }

  /** The rows whose keys begin with `prefix`, in order. */
  withPrefix(prefix: string): readonly Row[] {
    return [...this.#rows.values()]
      .filter(({ key }) => key.startsWith(prefix))
      .toSorted((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Returns what is wrong with the change; null if it follows from the state. */
  apply({ key, row }: Change, revision: number): string | null {
    const before = this.get(key);
    if (row === null) {
      this.#rows.delete(key);
      return before === null ? `deletes ${key}, which does not exist` : null;
    }
    this.#rows.set(key, row);
    const create = before?.create ?? revision;
    const version = (before?.version ?? 0) + 1;
    if (row.mod === revision && row.create === create && row.version === version) return null;
    return `has ${describe(row)} after ${describe(before)}`;
  }
}

export function toRow({ key, value, createRevision, modRevision, version, lease }: KeyValue): Row {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  return {
    key: text(key),
    value: text(value),
    create: createRevision,
    mod: modRevision,
    version,
    lease,
  };
}

export function describe(row: Row | null): string {
  if (row === null) return "nothing";
  const { key, value, create, mod, version, lease } = row;
  return `${key}=${value} (created ${create}, modified ${mod}, version ${version}, lease ${lease})`;
}

export function isSame(a: Row | null, b: Row | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.key === b.key &&
    a.value === b.value &&
    a.create === b.create &&
    a.mod === b.mod &&
    a.version === b.version &&
    a.lease === b.lease
  );
}

export function areSame(a: readonly Row[], b: readonly Row[]): boolean {
  return a.length === b.length && a.every((row, at) => isSame(row, b[at] ?? null));
}

export function areSameChanges(a: readonly Change[], b: readonly Change[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ key, row }, at) => key === b[at]?.key && isSame(row, b[at].row))
  );
}
