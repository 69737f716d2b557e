/**
 * What clients asked and were told, and the checks of it. Every reply names a revision, and watchers report what each revision
 * changed. So the order of all operations is known, and one pass over the revisions proves or refutes that the history is
 * linearizable:
 *
 * - Each acknowledged write is the change at its revision, and each change has exactly one request, lease or user behind it.
 * - Each reply is what the state at its revision says.
 * - An operation that begins after another has ended has no lower revision, and a higher one if it writes. Only serializable
 *   reads may be older.
 */
import { check } from "./violation.ts";
import { areSameChanges, type Change, State } from "./state.ts";

/** A reply, and what must be true of the state if it is correct. */
export interface Reply {
  readonly revision: number;
  /** Whether the request has created that revision. */
  readonly wrote: boolean;
  /** Compares with the state before the revision's changes, and after them. Returns what differs; null if nothing does. */
  readonly before?: (state: State) => string | null;
  readonly after?: (state: State) => string | null;
}

/** A request to any member. */
export interface Operation {
  readonly name: string;
  readonly beganMs: number;
  readonly isSerializable: boolean;
  /** The values that it puts. No other request puts the same. */
  readonly values: readonly string[];
  /** Whether it may delete this key. */
  readonly mayDelete: (key: string) => boolean;
  endedMs: number;
  /** Null if the client does not know the outcome. */
  reply: Reply | null;
}

export class History {
  readonly operations: Operation[] = [];
  /** The changes of each revision, as watchers saw them first. */
  readonly #changes = new Map<number, readonly Change[]>();
  #last = 1;

  /** The last revision whose changes are known, with all before it. */
  get last(): number {
    return this.#last;
  }

  begin(
    name: string,
    nowMs: number,
    parts: Partial<Pick<Operation, "isSerializable" | "values" | "mayDelete">> = {},
  ): Operation {
    const operation: Operation = {
      name,
      beganMs: nowMs,
      isSerializable: false,
      values: [],
      mayDelete: () => false,
      ...parts,
      endedMs: Infinity,
      reply: null,
    };
    this.operations.push(operation);
    return operation;
  }

  end(operation: Operation, nowMs: number, reply: Reply): void {
    operation.endedMs = nowMs;
    operation.reply = reply;
  }

  /** Takes what a watcher of all keys has received. Watchers at different members must report the same. */
  observe(revision: number, changes: readonly Change[], watcher: string): void {
    const known = this.#changes.get(revision);
    if (known === undefined) {
      check(revision === this.#last + 1, "a watcher misses no revision", () => {
        return `${watcher} received revision ${revision} after ${this.#last}`;
      });
      this.#changes.set(revision, changes);
      this.#last = revision;
      return;
    }
    check(areSameChanges(known, changes), "all members have the same history", () => {
      return `revision ${revision}: ${toText(known)}, but ${watcher} received ${toText(changes)}`;
    });
  }

  changesAt(revision: number): readonly Change[] {
    return this.#changes.get(revision) ?? [];
  }

  /** Checks everything. All operations must have ended, and watchers must have seen the newest revision. */
  verify(): State {
    this.#checkOrder();
    const writes = new Map<string, Operation>();
    for (const operation of this.operations)
      for (const value of operation.values) writes.set(value, operation);
    const byRevision = Map.groupBy(
      this.operations.filter(({ reply }) => reply !== null),
      ({ reply }) => reply?.revision ?? 0,
    );
    const state = new State();
    const written = new Set<string>();
    const deleting = this.operations.filter((operation) => operation.reply === null);
    for (let revision = 1; revision <= this.#last; revision++) {
      const replies = byRevision.get(revision) ?? [];
      for (const { name, reply } of replies) expect(name, revision, reply?.before?.(state));
      const writers = replies.filter(({ reply }) => reply?.wrote === true);
      check(writers.length <= 1, "a revision has one writer", () => {
        return `revision ${revision}: ${writers.map(({ name }) => name).join(", ")}`;
      });
      const changes = this.changesAt(revision);
      check(writers.length === 0 || changes.length > 0, "an acknowledged write is durable", () => {
        return `${writers[0]?.name} at revision ${revision}`;
      });
      for (const change of changes) {
        const { key, row } = change;
        const lease = state.get(key)?.lease ?? 0n;
        expect("the history", revision, state.apply(change, revision));
        if (row === null) {
          const isKnown =
            writers.some((writer) => writer.mayDelete(key)) ||
            lease !== 0n ||
            deleting.some((operation) => operation.mayDelete(key));
          check(isKnown, "only a request or a lease deletes", () => `${key} at ${revision}`);
          continue;
        }
        const writer = writes.get(row.value);
        check(writer !== undefined && !written.has(row.value), "a request writes once", () => {
          return `${row.value} at revision ${revision}`;
        });
        written.add(row.value);
        check(
          writer?.reply == null || writer.reply.revision === revision,
          "an acknowledged write has the revision that its client was told",
          () => `${writer?.name}: told ${writer?.reply?.revision}, but it has ${revision}`,
        );
      }
      for (const { name, reply } of replies) expect(name, revision, reply?.after?.(state));
    }
    const beyond = this.operations.find(({ reply }) => (reply?.revision ?? 0) > this.#last);
    check(beyond === undefined, "no reply names a revision that was never written", () => {
      return `${beyond?.name}: ${beyond?.reply?.revision}, but the last is ${this.#last}`;
    });
    return state;
  }

  #checkOrder(): void {
    const answered = this.operations.filter(({ reply }) => reply !== null);
    const ended = answered.toSorted((a, b) => a.endedMs - b.endedMs);
    const began = answered.toSorted((a, b) => a.beganMs - b.beganMs);
    let newest: Operation | null = null;
    let at = 0;
    for (const operation of began) {
      for (; (ended[at]?.endedMs ?? Infinity) < operation.beganMs; at++) {
        const other = ended[at] as Operation;
        if ((other.reply?.revision ?? 0) > (newest?.reply?.revision ?? 0)) newest = other;
      }
      const { reply } = operation;
      if (operation.isSerializable || newest === null || reply === null) continue;
      const least = (newest.reply?.revision ?? 0) + (reply.wrote ? 1 : 0);
      check(reply.revision >= least, "an answer is never older than an earlier one", () => {
        return (
          `${operation.name} began at ${operation.beganMs.toFixed(1)} and has revision ${reply.revision}, ` +
          `but ${newest?.name} had ended with ${newest?.reply?.revision} at ${newest?.endedMs.toFixed(1)}`
        );
      });
    }
  }
}

function expect(name: string, revision: number, difference: string | null | undefined): void {
  check(difference == null, "a reply agrees with the state at its revision", () => {
    return `revision ${revision}, ${name}: ${difference}`;
  });
}

function toText(changes: readonly Change[]): string {
  return JSON.stringify(changes, (_, value: unknown) =>
    typeof value === "bigint" ? String(value) : value,
  );
}
