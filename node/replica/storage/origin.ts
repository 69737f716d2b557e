/**
 * Records whether the hash of this member's store counts in a vote (src/base/witnesses.ts).
 *
 * The record is the file ORIGIN inside the store's directory. A store that a peer has sent has no such file, so a crash cannot
 * make it a witness. Neither can a file that is damaged, or that was copied from another member or cluster.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFileNow } from "../../../src/process/replace-file.ts";
import { randomId } from "../../base/runtime/random.ts";
import type { Identity } from "./data-dir.ts";
import { isDiskFull } from "./disk-error.ts";

/** The content of ORIGIN, in JSON. */
interface Mark {
  /** The IDs of the cluster and the member. */
  readonly owner: string;
  readonly copyId: string;
  readonly isWitness: boolean;
  /** The store's revision when the file was created. Up to there, the data may be another member's. */
  readonly revision: number;
  /** The member's last run. Releases before 0.5.0 count their runs too, but do not update this. */
  readonly run: number;
  /** When the cluster began empty with this store, in milliseconds since 1970. Absent in a copy, and in a restored store. */
  readonly emptyAtMs?: number;
}

/** A store and the revision that it has reached. */
export interface StoreAt {
  readonly path: string;
  readonly revision: number;
}

export class Origin {
  #path: string;
  #mark: Mark;

  /**
   * Reads the record of a starting member, and updates it. `pastRuns` counts the earlier starts. A member that `isAlone` is
   * always a witness, because all members agree with it.
   */
  constructor(store: StoreAt, identity: Identity, pastRuns: number, isAlone: boolean) {
    const found = readMark(store.path, identity) ?? newMark(store.revision, ownerOf(identity), 0);
    const isWitness = isAlone || (found.isWitness && found.run >= pastRuns);
    this.#path = store.path;
    this.#mark = { ...found, isWitness, run: pastRuns + 1 };
    this.#save();
  }

  get isWitness(): boolean {
    return this.#mark.isWitness;
  }

  /** Identifies the store in use. */
  get copyId(): bigint {
    return BigInt(`0x${this.#mark.copyId}`);
  }

  /** See `Mark.emptyAtMs`; 0 if that is absent. */
  get emptyAtMs(): number {
    return this.#mark.emptyAtMs ?? 0;
  }

  /** Called when a snapshot of a peer has replaced the store. */
  onReplaced({ path, revision }: StoreAt): void {
    this.#path = path;
    this.#mark = newMark(revision, this.#mark.owner, this.#mark.run);
    this.#save();
  }

  /**
   * Called when all members had the same hash at `revision`, and this member's came from `copyId`. That says nothing about a
   * later copy, or about the later revisions that were copied.
   */
  onAgreed(copyId: bigint, revision: number): void {
    if (this.isWitness || copyId !== this.copyId || revision < this.#mark.revision) return;
    this.#mark = { ...this.#mark, isWitness: true };
    this.#save();
  }

  #save(): void {
    try {
      writeMark(this.#path, this.#mark);
    } catch (error) {
      // The member must run on a full disk. At worst, it is no witness after its next start.
      if (!isDiskFull(error)) throw error;
    }
  }
}

/** Marks a store with which a cluster begins, empty or restored. No member has copied it from another, so each is a witness. */
export function markOriginal(path: string, identity: Identity, emptyAtMs?: number): void {
  const mark = { ...newMark(0, ownerOf(identity), 0), isWitness: true };
  writeMark(path, emptyAtMs === undefined ? mark : { ...mark, emptyAtMs });
}

function newMark(revision: number, owner: string, run: number): Mark {
  return { owner, copyId: randomId().toString(16), isWitness: false, revision, run };
}

function ownerOf({ clusterId, idSeed, memberId }: Identity): string {
  return [clusterId, idSeed, memberId].map((id) => id.toString(16)).join("/");
}

function writeMark(path: string, mark: Mark): void {
  replaceFileNow(join(path, "ORIGIN"), `${JSON.stringify(mark)}\n`);
}

/** Returns null if the origin is unknown. */
function readMark(path: string, identity: Identity): Mark | null {
  try {
    const mark = JSON.parse(readFileSync(join(path, "ORIGIN"), "utf8")) as Mark;
    const isValid =
      mark.owner === ownerOf(identity) &&
      /^[0-9a-f]{1,16}$/.test(mark.copyId) &&
      typeof mark.isWitness === "boolean" &&
      [mark.revision, mark.run, mark.emptyAtMs ?? 0].every(Number.isSafeInteger);
    return isValid ? mark : null;
  } catch {
    return null;
  }
}
