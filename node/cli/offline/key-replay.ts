/**
 * Records the changes of one key while a snapshot and the log after it are restored. Only a replay shows which entries took
 * effect. The times of the changes come from the log's marks. A mark records the cluster's revision at one point in time.
 */
import { decodeCommand } from "../../../src/api/gen/command.ts";
import { decodeKeyValue, type KeyValue, keyValue } from "../../../src/api/gen/mvcc.ts";
import { MARK_DELAY_MS_MAX } from "../../../src/api/log-marks.ts";
import type { ArchivedEntry } from "../../../src/archive/chain.ts";
import type { Mark } from "../../../src/archive/segment.ts";
import { copyBytes, type Key, toKey } from "../../../src/base/bytes.ts";
import {
  bareChange,
  type Change,
  type ChangeQuery,
  type Changes,
  withExtent,
} from "../../../src/reports/key-changes.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import type { Version } from "../../../src/mvcc/version.ts";
import { authorOf, authorOfChange } from "../../recorder/change-author.ts";
import type { ReplayObserver } from "./log-source.ts";

export class KeyReplay implements ReplayObserver {
  readonly #query: ChangeQuery;
  readonly #key: Key;
  /** The newest first, without times. */
  #changes: Change[] = [];
  readonly #marks: Mark[] = [];
  #snapshotRevision = 0;
  #compactRevision = 0;
  /** The revision of the key's current version; 0 while it does not exist. */
  #modRevision = 0;

  constructor(query: ChangeQuery) {
    this.#query = query;
    this.#key = toKey(query.key);
  }

  get result(): Changes {
    const changes = this.#changes.map((change) => ({ ...change, ...this.#timesOf(change.kv) }));
    return withExtent(changes, this.#query.count, this.#compactRevision);
  }

  onSnapshot(store: Store): void {
    const { before, count } = this.#query;
    this.#snapshotRevision = store.revision;
    this.#compactRevision = store.compactRevision;
    // `main` is the revision of a version.
    this.#modRevision = store.current(this.#key)?.main ?? 0;
    this.#changes = store
      .pastChanges(this.#key, before, count)
      .map(({ main, version }) => bareChange(this.#rowOf(store, main, version), "archive"));
  }

  onMarks(marks: readonly Mark[]): void {
    for (const mark of marks) this.#marks.push(mark);
  }

  onApplied(store: Store, { data }: ArchivedEntry): void {
    const version = store.current(this.#key);
    if ((version?.main ?? 0) === this.#modRevision) return;
    this.#modRevision = version?.main ?? 0;
    const kv = this.#rowOf(store, store.revision, version);
    const author = authorOfChange(authorOf(decodeCommand(data)), kv);
    this.#changes.unshift({ ...bareChange(kv, "archive"), author });
    if (this.#changes.length > this.#query.count) this.#changes.pop();
  }

  #rowOf(store: Store, modRevision: number, version: Version | null): KeyValue {
    if (version === null) return keyValue({ key: this.#query.key, modRevision });
    return decodeKeyValue(copyBytes(store.recordSync(version)));
  }

  /**
   * Returns the period in which a change was made, from `earliestUnixMs` to `unixMs`. A bound is 0 if it is unknown. The period
   * ends at the first mark that includes the change and has a usable time.
   */
  #timesOf({ modRevision }: KeyValue): Pick<Change, "unixMs" | "earliestUnixMs"> {
    const marks = this.#marks;
    const firstAfter = marks.findIndex(({ revision }) => revision >= modRevision);
    // A mark that repeats the previous mark's time has no usable time, because earlier releases wrote such marks when a clock
    // went back.
    const hasTime = ({ isUntimed, unixMs }: Mark, at: number): boolean =>
      isUntimed !== true && marks[at - 1]?.unixMs !== unixMs;
    const firstTimedAfter = marks.findIndex(
      (mark, at) => firstAfter >= 0 && at >= firstAfter && hasTime(mark, at),
    );
    const unixMs = marks[firstTimedAfter]?.unixMs ?? 0;
    // A change that the snapshot already has may be of any age.
    if (unixMs === 0 || modRevision <= this.#snapshotRevision) return { unixMs, earliestUnixMs: 0 };
    // If the first mark after a change has a usable time, it was made within `MARK_DELAY_MS_MAX` of the change. Otherwise the
    // period begins at the last usable mark before the change.
    if (firstTimedAfter === firstAfter)
      return { unixMs, earliestUnixMs: unixMs - MARK_DELAY_MS_MAX };
    const markBefore = marks.findLast((mark, at) => at < firstAfter && hasTime(mark, at));
    return { unixMs, earliestUnixMs: markBefore?.unixMs ?? 0 };
  }
}
