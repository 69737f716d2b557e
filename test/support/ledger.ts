/** What members have acknowledged to a client that sends one request at a time, and is the only writer below its prefix. */
import assert from "node:assert/strict";

/** Keys with their new values; null for one that is deleted. */
export type Writes = ReadonlyMap<string, Buffer | null>;

export interface Found {
  readonly values: ReadonlyMap<string, Buffer>;
  readonly revision: number;
}

export class Ledger {
  readonly prefix: string;
  #values = new Map<string, Buffer>();
  /** The request without an answer. It has happened as a whole, or not at all. */
  #unanswered: Writes = new Map();
  revision = 0;
  compactRevision = 0;

  constructor(prefix = "") {
    this.prefix = prefix;
  }

  copy(): Ledger {
    const copy = new Ledger(this.prefix);
    copy.#values = new Map(this.#values);
    copy.revision = this.revision;
    copy.compactRevision = this.compactRevision;
    return copy;
  }

  get keys(): string[] {
    return [...this.#values.keys()];
  }

  onSent(writes: Writes): void {
    this.#unanswered = writes;
  }

  onAcknowledged(revision: number): void {
    apply(this.#values, this.#unanswered);
    this.#unanswered = new Map();
    this.revision = revision;
  }

  /** Throws unless `found` is exactly what was acknowledged, with or without the unanswered request. */
  check({ values, revision }: Found): void {
    const wrong = differences(this.#values, values);
    const withUnanswered = apply(new Map(this.#values), this.#unanswered);
    if (wrong.length > 0 && differences(withUnanswered, values).length > 0) {
      const some = wrong.slice(0, 5).join(", ");
      assert.fail(`${wrong.length} keys differ from what was acknowledged: ${some}`);
    }
    assert.ok(revision >= this.revision, `revision ${this.revision} has gone back to ${revision}`);
    // What a read has shown must stay, also after a further restart.
    if (wrong.length > 0) this.onAcknowledged(revision);
  }
}

function apply(values: Map<string, Buffer>, writes: Writes): Map<string, Buffer> {
  for (const [key, value] of writes) {
    if (value === null) values.delete(key);
    else values.set(key, value);
  }
  return values;
}

function differences(one: Found["values"], other: Found["values"]): string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((key) => {
    const [value, otherValue] = [one.get(key), other.get(key)];
    return value === undefined || otherValue === undefined || !value.equals(otherValue);
  });
}
