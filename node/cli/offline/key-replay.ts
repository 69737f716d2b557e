/**
 * Finds the past changes of one key in an archive, for `key-archive.ts`. It watches the key while a snapshot and the log after it
 * are restored, because only a replay shows which entries took effect.
 *
 * Entries have no times, so the times of the changes come from the log's marks.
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
  withCompleteFrom,
} from "../../../src/reports/key-changes.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import type { Version } from "../../../src/mvcc/version.ts";
import { authorOf, authorOfChange } from "../../recorder/change-author.ts";
import type { ReplayObserver } from "../../server/restore/log-source.ts";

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
    const changes = this.#changes.map((change) => ({ ...change, ...this.#periodOf(change.kv) }));
    return withCompleteFrom(changes, this.#query.count, this.#compactRevision);
  }

  onSnapshot(store: Store): void {
    // The query asks for the newest `count` changes below the revision `before`.
    const { before, count } = this.#query;
    this.#snapshotRevision = store.revision;
    this.#compactRevision = store.compactRevision;
    // `main` is the revision of a version.
    this.#modRevision = store.current(this.#key)?.main ?? 0;
    this.#changes = store
      .pastChanges(this.#key, before, count)
      .map(({ main, version }) => bareChange(this.#keyValueOf(store, main, version), "archive"));
  }

  onMarks(marks: readonly Mark[]): void {
    for (const mark of marks) this.#marks.push(mark);
  }

  onApplied(store: Store, { data }: ArchivedEntry): void {
    const version = store.current(this.#key);
    if ((version?.main ?? 0) === this.#modRevision) return;
    this.#modRevision = version?.main ?? 0;
    const kv = this.#keyValueOf(store, store.revision, version);
    const author = authorOfChange(authorOf(decodeCommand(data)), kv);
    this.#changes.unshift({ ...bareChange(kv, "archive"), author });
    if (this.#changes.length > this.#query.count) this.#changes.pop();
  }

  /** Returns the key as it was after the change at `modRevision`. `version` is null if that change deleted it. */
  #keyValueOf(store: Store, modRevision: number, version: Version | null): KeyValue {
    if (version === null) return keyValue({ key: this.#query.key, modRevision });
    return decodeKeyValue(copyBytes(store.recordSync(version)));
  }

  /**
   * Returns the period in which a change was made, from `earliestUnixMs` to `unixMs`. A bound is 0 if it is unknown.
   *
   * The period ends at the first mark after the change that has a usable time. It begins:
   * - at an unknown time, if the snapshot already has the change;
   * - `MARK_DELAY_MS_MAX` before its end, if that mark is the very first after the change, since a mark follows within that
   *   delay;
   * - otherwise at the last usable mark before the change.
   */
  #periodOf({ modRevision }: KeyValue): Pick<Change, "unixMs" | "earliestUnixMs"> {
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
    if (unixMs === 0 || modRevision <= this.#snapshotRevision) return { unixMs, earliestUnixMs: 0 };
    if (firstTimedAfter === firstAfter)
      return { unixMs, earliestUnixMs: unixMs - MARK_DELAY_MS_MAX };
    const markBefore = marks.findLast((mark, at) => at < firstAfter && hasTime(mark, at));
    return { unixMs, earliestUnixMs: markBefore?.unixMs ?? 0 };
  }
}
