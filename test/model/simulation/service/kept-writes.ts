/**
 * Checks on the members' disks, between any two events, that each acknowledged write is on some copy. A copy is the flushed state
 * of a store, in use or set aside. A log counts only for the writes that its store lacks, since nothing reads the others again.
 */
import type { MemoryBackend } from "../../../support/memory-backend.ts";
import { check } from "../../../support/history/violation.ts";
import type { Directory } from "../machines/disk.ts";
import type { Member } from "./member.ts";

export const KEPT = "each acknowledged write is on some copy that is kept";
const RIGHT = "right";
/** The polynomial of CRC-32. Adding it to a record changes no checksum of the store, but it changes the hash of the history. */
const POLYNOMIAL = [0x41, 0x06, 0x71, 0xdb, 0x01];
const VALUE = /<(\d+)=(.{5})>/s;
/** These calls remove nothing. A log file is renamed before it is overwritten. */
const HARMLESS = new Set(["write", "fsync", "open", "mkdir"]);

/** The value of the write with this number, by which it is found on a disk. */
export function valueOf(write: number): string {
  return `<${write}=${RIGHT}>`;
}

export class KeptWrites {
  readonly #members: readonly Member[];
  readonly acknowledged: Set<number> = new Set();
  /** The write that a fault has changed in one store; null if there is none. */
  changed: number | null = null;
  /** Until the cluster has acted on the difference, a snapshot can spread it to every member. That is the fault's doing. */
  isDifferenceKnown = false;
  #mayHaveShrunk = false;
  #lives = 0;

  constructor(members: readonly Member[]) {
    this.#members = members;
    for (const { machine } of members)
      machine.disk.onChange = (call) => (this.#mayHaveShrunk ||= !HARMLESS.has(call));
  }

  check(): void {
    const lives = this.#members.reduce((sum, { machine }) => sum + machine.life, 0);
    if (!this.#mayHaveShrunk && lives === this.#lives) return;
    [this.#mayHaveShrunk, this.#lives] = [false, lives];
    for (const write of this.#missingFrom(this.#members)) {
      check(write === this.changed && !this.isDifferenceKnown, KEPT, () => valueOf(write));
      this.acknowledged.delete(write);
    }
  }

  /** Called before a fault destroys the data of a member. */
  giveUp(victim: Member): void {
    const others = this.#members.filter((member) => member !== victim);
    for (const write of this.#missingFrom(others)) this.acknowledged.delete(write);
  }

  /** Changes a write in the member's store, as bad memory does. Returns false if the store has flushed none yet. */
  change(member: Member): boolean {
    const store = storeInUse(member);
    const record = recordsOf(store).findLast(({ write }) => this.acknowledged.has(write));
    if (store === null || record === undefined) return false;
    store.damage(record.key, (value) => {
      const start = Buffer.from(value).indexOf(RIGHT);
      return value.map((byte, at) => byte ^ (POLYNOMIAL[at - start] ?? 0));
    });
    this.changed = record.write;
    return true;
  }

  /** Whether the store that the member uses has the changed write. */
  isWrong(member: Member): boolean {
    return recordsOf(storeInUse(member)).some(({ isRight }) => !isRight);
  }

  #missingFrom(members: readonly Member[]): readonly number[] {
    const missing = new Set(this.acknowledged);
    for (const { store } of members.flatMap((member) => foldersIn(member)))
      for (const { write, isRight } of recordsOf(store)) if (isRight) missing.delete(write);
    for (const member of members) {
      if (missing.size === 0) break;
      const applied = new Set(recordsOf(storeInUse(member)).map(({ write }) => write));
      for (const write of missing)
        if (!applied.has(write) && isInLog(member, write)) missing.delete(write);
    }
    return [...missing];
  }
}

function recordsOf(store: MemoryBackend | null) {
  return (store?.flushedRows() ?? []).flatMap(([key, value]) => {
    const [, write, word] = VALUE.exec(Buffer.from(value).toString("latin1")) ?? [];
    return write === undefined ? [] : [{ key, write: Number(write), isRight: word === RIGHT }];
  });
}

function foldersIn({ machine }: Member): readonly Directory[] {
  const folder = machine.disk.find("/data/member");
  const entries = folder?.kind === "directory" ? [...folder.entries.values()] : [];
  return entries.filter((entry) => entry.kind === "directory");
}

function storeInUse({ machine: { disk } }: Member): MemoryBackend | null {
  const pointer = disk.find("/data/member/STORE");
  const name = pointer?.kind === "file" ? pointer.read(0, pointer.size).toString() : "store.0";
  const folder = disk.find(`/data/member/${name.trim()}`);
  return folder?.kind === "directory" ? folder.store : null;
}

function isInLog({ machine }: Member, write: number): boolean {
  const folder = machine.disk.find("/data/member/wal");
  if (folder?.kind !== "directory") return false;
  return [...folder.entries].some(
    ([name, file]) =>
      name.endsWith(".wal") &&
      file.kind === "file" &&
      file.read(0, file.size).includes(valueOf(write)),
  );
}
