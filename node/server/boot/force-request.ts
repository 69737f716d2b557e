/**
 * Reads and writes the file `FORCE`. After a cluster has lost its quorum for good, one member can force a new cluster from its
 * own data (`force-new.ts`). The file names the member's new identity and store, and is written before the member switches to
 * them. While the file exists, each start completes that switch, even if the boot ticket or flag that asked for it is gone.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Index, MemberId, Term } from "../../../src/raft/types.ts";
import type { DataDir, Identity } from "../../replica/storage/data-dir.ts";

export interface ForceRequest {
  /** The identity in the new cluster. */
  readonly identity: Identity;
  /** Name of the directory with the new store. */
  readonly store: string;
  /** The last applied entry of the new store. The new log starts after it. */
  readonly index: Index;
  readonly term: Term;
}

/** Returns the request in the file `FORCE`, or null if there is no such file. Throws "corruption" if the file is invalid. */
export function readForceRequest(dataDir: DataDir): ForceRequest | null {
  const text = dataDir.readText("FORCE");
  if (text === null) return null;
  try {
    const found = JSON.parse(text) as Record<string, unknown>;
    const { clusterId, memberId, incarnation, fenceIncarnation, usedNonce } = found;
    const { store, index, term } = found;
    if (typeof store !== "string" || !/^store\.\d+$/.test(store)) throw new TypeError("no store");
    return {
      identity: {
        clusterId: toId(clusterId),
        memberId: toId(memberId) as MemberId,
        idSeed: toId(incarnation),
        fenceIncarnation: toCount(fenceIncarnation),
        usedNonce: typeof usedNonce === "string" ? usedNonce : null,
      },
      store,
      index: toCount(index) as Index,
      term: toCount(term) as Term,
    };
  } catch (error) {
    throw new QuorateError(
      "corruption",
      `${dataDir.member}/FORCE cannot be read: restore the copy beside ${dataDir.member}`,
      error,
    );
  }
}

export function writeForceRequest(dataDir: DataDir, request: ForceRequest): void {
  const { identity, store, index, term } = request;
  const text = JSON.stringify({
    clusterId: identity.clusterId.toString(16),
    memberId: identity.memberId.toString(16),
    incarnation: identity.idSeed.toString(16),
    fenceIncarnation: identity.fenceIncarnation,
    usedNonce: identity.usedNonce,
    store,
    index,
    term,
  });
  dataDir.writeText("FORCE", text);
}

function toId(text: unknown): bigint {
  if (typeof text !== "string" || !/^[0-9a-f]{1,16}$/.test(text)) throw new TypeError("no id");
  return BigInt(`0x${text}`);
}

function toCount(value: unknown): number {
  if (typeof value !== "number" || !Number.isSafeInteger(value)) throw new TypeError("no count");
  return value;
}
