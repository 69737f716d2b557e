/** The results of applied entries. They refer to versions of keys; the member with the waiting client reads their values. */
import type { ApiError } from "../api/api-errors.ts";
import type { AlarmMember } from "../api/gen/maintenance.ts";
import type { RangeRequest } from "../api/gen/kv.ts";
import { unreachable } from "../base/assert.ts";
import type { Pin, Position } from "../mvcc/pins.ts";
import type { RangeQuery } from "../mvcc/range.ts";
import type { Revision } from "../mvcc/revision.ts";
import type { Version } from "../mvcc/version.ts";

export interface PutReply {
  readonly kind: "put";
  /** In a transaction, the response of each operation has a header of its own. This is the revision in that header. */
  readonly revision: Revision;
  /** The previous version; null if there is none or the request does not want it. */
  readonly previous: Version | null;
}

export interface DeleteRangeReply {
  readonly kind: "deleteRange";
  readonly revision: Revision;
  readonly deleted: number;
  /** The deleted versions in key order; empty if the request does not want them, or if `previousRange` stands for them. */
  readonly previous: readonly Version[];
  /** For many keys, the range that has the deleted versions. An object for each could fill the heap. */
  readonly previousRange?: { readonly query: RangeQuery; readonly position: Position };
}

/** A range inside a transaction. Its rows are read later. */
export interface RangeReply {
  readonly kind: "range";
  readonly revision: Revision;
  readonly request: RangeRequest;
  /** The position in the history at which the range reads. It stays readable until the reply's pin is released. */
  readonly position: Position;
}

export interface TxnReply {
  readonly kind: "txn";
  readonly revision: Revision;
  readonly succeeded: boolean;
  readonly responses: readonly OpReply[];
}

export type OpReply = PutReply | DeleteRangeReply | RangeReply | TxnReply;

/** The result of an entry. `revision` is that of the store afterwards. */
export type Reply =
  | { readonly kind: "error"; readonly error: ApiError; readonly revision: Revision }
  | {
      readonly kind: "op";
      readonly op: OpReply;
      readonly revision: Revision;
      /** Protects the revisions that `op` refers to from compaction until they are read; null if there are none. */
      readonly pin: Pin | null;
    }
  | {
      readonly kind: "compaction";
      readonly revision: Revision;
      /** Settles when the compacted revisions are deleted from the store. */
      readonly physical: Promise<void>;
    }
  | {
      readonly kind: "leaseGrant";
      readonly id: bigint;
      readonly ttl: number;
      readonly revision: Revision;
    }
  | { readonly kind: "alarm"; readonly alarms: readonly AlarmMember[]; readonly revision: Revision }
  /** A login has succeeded. `index` is the log index of the login's entry, which becomes a part of the client's token. */
  | { readonly kind: "authenticated"; readonly index: number; readonly revision: Revision }
  | { readonly kind: "done"; readonly revision: Revision };

/**
 * Returns the oldest revision that must stay readable for the rows of a reply. That is `newest`, unless the reply has a range
 * that asks for an earlier revision.
 */
export function oldestRevision(op: OpReply, newest: number): number {
  switch (op.kind) {
    case "range":
      return op.request.revision > 0 ? Math.min(op.request.revision, newest) : newest;
    case "txn":
      return op.responses.reduce(
        (oldest, each) => Math.min(oldest, oldestRevision(each, newest)),
        newest,
      );
    case "put":
    case "deleteRange":
      return newest;
    default:
      return unreachable(op);
  }
}
