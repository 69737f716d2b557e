/**
 * Serves quorate.History, which tells who changed a key and when. The changes come from the store, and their times and users from
 * the notes that this member keeps (node/recorder). A member without a quorum still answers, and flags its answer as stale.
 */
import {
  decodeHistoryRequest,
  encodeHistoryResponse,
  type HistoryRequest,
  type HistoryResponse,
  type KeyChange,
} from "../../../../../src/api/gen/history.ts";
import { decodeKeyValue, type KeyValue, keyValue } from "../../../../../src/api/gen/mvcc.ts";
import { MARK_DELAY_MS_MAX } from "../../../../../src/api/log-marks.ts";
import { copyBytes, toKey } from "../../../../../src/base/bytes.ts";
import { SUB_MAX } from "../../../../../src/mvcc/key-index.ts";
import type { Store } from "../../../../../src/mvcc/store.ts";
import { NO_MEMBER } from "../../../../../src/raft/types.ts";
import { fail } from "../../../../replica/consensus/fail.ts";
import { corruptError, linearize } from "../../../../replica/consensus/propose.ts";
import { authorOfChange } from "../../../../recorder/change-author.ts";
import { headerOf } from "../../headers.ts";
import { authRevisionError } from "../../access/principal.ts";
import type { Unary } from "../../row.ts";
import { answerInSlot } from "../reply-slots.ts";
import type { ReportContext } from "./context.ts";

const CHANGES_MAX = 100;
/** A response gets no further values once their total size exceeds this. */
const VALUE_BYTES_MAX = 2 * 1024 * 1024;
/** How long the member waits for a quorum before it answers with what it has. */
const QUORUM_WAIT_MS = 1_000;
const UNKNOWN_TIME = 0;

/** Lists the changes of one key, the newest first. */
export const list: Unary<ReportContext> = (context, call, message, principal) => {
  const request = decodeHistoryRequest(copyBytes(message));
  const answer = async (isStale: boolean): Promise<void> => {
    const response = await respond(context, request, isStale);
    // While the rows were read, the data may have been found corrupt, or users and roles may have changed.
    const error = corruptError(context.replica) ?? authRevisionError(context.replica, principal);
    if (error === null) call.reply(encodeHistoryResponse(response));
    else fail(call, error);
  };
  // The wait for a quorum takes no slot.
  void catchUp(context).then((hasCaughtUp) =>
    answerInSlot(
      context,
      call,
      () => answer(!hasCaughtUp),
      () => VALUE_BYTES_MAX,
    ),
  );
};

/** Tries to catch up, and resolves with whether this member now has every write that was acknowledged before the call. */
function catchUp(context: ReportContext): Promise<boolean> {
  return new Promise((resolve) => {
    if (context.replica.leader() === NO_MEMBER) return resolve(false);
    const timer = setTimeout(() => resolve(false), QUORUM_WAIT_MS);
    void linearize(context.replica)
      .then(
        () => resolve(true),
        () => resolve(false),
      )
      .finally(() => clearTimeout(timer));
  });
}

async function respond(
  context: ReportContext,
  request: HistoryRequest,
  isStale: boolean,
): Promise<HistoryResponse> {
  const { store } = context.replica.machine;
  const header = headerOf(context.replica, store.revision);
  const compactRevision = Math.max(0, store.compactRevision);
  const { rows, more } = await readRows(store, request);
  const changes = rows.map((kv) => withAuthorAndTime(context, kv));
  return { header, changes, more, compactRevision, isStale };
}

async function readRows(
  store: Store,
  { key, beforeRevision, limit }: HistoryRequest,
): Promise<{ readonly rows: readonly KeyValue[]; readonly more: boolean }> {
  const count = limit > 0 ? Math.min(limit, CHANGES_MAX) : CHANGES_MAX;
  const endRevision = beforeRevision > 0 ? beforeRevision : Number.POSITIVE_INFINITY;
  // One extra change shows whether there are more.
  const changes = store.pastChanges(toKey(key), endRevision, count + 1);
  // Keep all versions readable, even if a compaction runs while they are read from the disk.
  const pin = store.pin({ main: store.compactRevision, sub: SUB_MAX });
  try {
    const rows: KeyValue[] = [];
    let bytes = 0;
    for (const { main, version } of changes) {
      if (rows.length === count || bytes > VALUE_BYTES_MAX) break;
      // A deletion has no version to read, and is listed with only its key and revision.
      const [record] = version === null ? [] : await store.records([version]);
      rows.push(record ? decodeKeyValue(copyBytes(record)) : keyValue({ key, modRevision: main }));
      bytes += record?.length ?? 0;
    }
    return { rows, more: rows.length < changes.length };
  } finally {
    pin.release();
  }
}

/**
 * Adds the author and the time to a change. The exact time is not recorded. About once a second, the member notes its revision
 * and the time in a mark, so a change lies between two marks, `previous` and `next`. The result has two bounds:
 *
 * - `unixMs`, the latest possible time, is that of `next`.
 * - `earliestUnixMs` is normally `MARK_DELAY_MS_MAX` before that. If `next` is late, as after the member was down, it is the time
 *   of `previous`. It is `UNKNOWN_TIME` if there is no lower bound.
 */
function withAuthorAndTime(
  { replica: { machine }, logTimes, authors }: ReportContext,
  kv: KeyValue,
): KeyChange {
  const { appliedIndex: index, store, following } = machine;
  const author = authorOfChange(authors.find(kv.modRevision), kv);
  const now = { index, revision: store.revision, unixMs: Date.now() };
  const { previous, next } = logTimes.marksAround(kv.modRevision, now);
  const { unixMs } = next;
  // A standby or read replica copies changes from the cluster that it follows, where they may have been written at any earlier
  // time.
  const isFromFollowed = following.isActive || kv.modRevision <= following.record.endedRevision;
  if (isFromFollowed || previous === null)
    return { kv, unixMs, earliestUnixMs: UNKNOWN_TIME, author };
  if (!next.isLate) return { kv, unixMs, earliestUnixMs: unixMs - MARK_DELAY_MS_MAX, author };
  // If the clock was set back between the marks, the previous mark is no lower bound.
  const earliestUnixMs = previous.unixMs < unixMs ? previous.unixMs : UNKNOWN_TIME;
  return { kv, unixMs, earliestUnixMs, author };
}
