/**
 * Computes the files that a history of calls leaves on a disk. It promises no more than POSIX does: data is durable after a sync
 * of its file, and a name that was created, renamed or removed after a sync of its directory.
 */
import { closeSync, ftruncateSync, mkdirSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { type Call, describeCall } from "./trace.ts";

/**
 * What survives of the changes that were not synced: `all` if only the process ends, `none` after a power cut, and `half` after
 * one that leaves all names and the first half of each file's data.
 */
export type Survival = "all" | "none" | "half";

const SECTOR_BYTES = 512;

interface Change {
  /** After a failed sync, Linux keeps the data in its cache, but no later sync writes it: it is `dropped`. */
  state: "pending" | "synced" | "dropped";
  readonly offset: number;
  /** Null if the file is truncated at `offset`. */
  readonly data: Buffer | null;
}

class File {
  readonly changes: Change[] = [];
}

class Directory {
  readonly entries = new Map<string, Inode>();
  readonly syncedEntries = new Map<string, Inode>();
}

type Inode = File | Directory;

interface Entry {
  readonly directory: Directory;
  readonly name: string;
  /** Null if the name is removed. */
  readonly inode: Inode | null;
}

/** Writes what is left of `history` into the new directory `path`. */
export function writeDisk(path: string, history: readonly Call[], survival: Survival): void {
  const disk = new Disk();
  for (const call of history) disk.apply(call);
  writeInode(path, disk.root, survival);
}

class Disk {
  readonly root = new Directory();
  readonly #open = new Map<number, Inode>();
  /** Changes of names that are not synced, oldest first. The two entries of a rename become durable together. */
  #pending: (readonly Entry[])[] = [];

  apply(call: Call): void {
    const { name, outcome, offset } = call;
    if (name === "sync" && outcome === "fault") this.#settle(this.#opened(call), "dropped");
    else if (name === "write" && (outcome === "done" || outcome === "cut")) {
      const state = call.isSynchronous && outcome === "done" ? "synced" : "pending";
      this.#file(call).changes.push({ state, offset, data: call.data });
    } else if (outcome !== "done") return;
    else if (name === "open" || name === "create") this.#openFile(call);
    else if (name === "truncate") this.#truncate(call, offset);
    else if (name === "sync") this.#settle(this.#opened(call), "synced");
    else if (name === "mkdir") this.#change(this.#entry(call.path, new Directory()));
    else if (name === "remove") this.#change(this.#entry(call.path, null));
    else if (name === "rename") {
      this.#change(this.#entry(call.path, null), this.#entry(call.target, this.#find(call.path)));
    }
  }

  #openFile(call: Call): void {
    const inode = this.#find(call.path) ?? new File();
    if (this.#find(call.path) === null) this.#change(this.#entry(call.path, inode));
    this.#open.set(call.fd, inode);
    if (call.offset === 1) this.#truncate(call, 0);
  }

  #truncate(call: Call, size: number): void {
    this.#file(call).changes.push({ state: "pending", offset: size, data: null });
  }

  #settle(inode: Inode, state: "synced" | "dropped"): void {
    if (inode instanceof File) {
      for (const change of inode.changes) if (change.state === "pending") change.state = state;
    } else if (state === "synced") {
      const isHere = (entries: readonly Entry[]): boolean =>
        entries.some(({ directory }) => directory === inode);
      for (const entry of this.#pending.filter(isHere).flat()) {
        setEntry(entry.directory.syncedEntries, entry);
      }
      this.#pending = this.#pending.filter((entries) => !isHere(entries));
    }
  }

  #change(...entries: Entry[]): void {
    for (const entry of entries) setEntry(entry.directory.entries, entry);
    this.#pending.push(entries);
  }

  #entry(path: string, inode: Inode | null): Entry {
    const directory = this.#find(join(path, ".."));
    if (!(directory instanceof Directory)) throw new Error(`the trace has no parent of ${path}`);
    return { directory, name: partsOf(path).at(-1) ?? "", inode };
  }

  #find(path: string): Inode | null {
    let inode: Inode | undefined = this.root;
    for (const name of partsOf(path)) {
      inode = inode instanceof Directory ? inode.entries.get(name) : undefined;
    }
    return inode ?? null;
  }

  #opened(call: Call): Inode {
    const inode = this.#open.get(call.fd);
    if (inode === undefined) throw new Error(`the trace has no open before: ${describeCall(call)}`);
    return inode;
  }

  #file(call: Call): File {
    const inode = this.#opened(call);
    if (!(inode instanceof File)) throw new Error(`not a file: ${describeCall(call)}`);
    return inode;
  }
}

function partsOf(path: string): string[] {
  return path.split("/").filter((name) => name !== "." && name !== "");
}

function setEntry(entries: Map<string, Inode>, { name, inode }: Entry): void {
  if (inode === null) entries.delete(name);
  else entries.set(name, inode);
}

function writeInode(path: string, inode: Inode, survival: Survival): void {
  if (inode instanceof Directory) {
    mkdirSync(path, { mode: 0o700 });
    const entries = survival === "none" ? inode.syncedEntries : inode.entries;
    for (const [name, child] of entries) writeInode(join(path, name), child, survival);
    return;
  }
  const fd = openSync(path, "wx", 0o600);
  for (const { offset, data } of surviving(inode.changes, survival)) {
    if (data === null) ftruncateSync(fd, offset);
    else writeSync(fd, data, 0, data.length, offset);
  }
  closeSync(fd);
}

function surviving(changes: readonly Change[], survival: Survival): readonly Change[] {
  if (survival === "all") return changes;
  if (survival === "none") return changes.filter(({ state }) => state === "synced");
  const pending = changes.filter(({ state }) => state === "pending");
  let bytesLeft = pending.reduce((sum, { data }) => sum + (data?.length ?? 0), 0) / 2;
  return changes.flatMap((change) => {
    const { state, offset, data } = change;
    if (state !== "pending") return state === "synced" ? [change] : [];
    if (bytesLeft < 0) return [];
    const lastSector = Math.floor((offset + bytesLeft) / SECTOR_BYTES) * SECTOR_BYTES;
    bytesLeft -= data?.length ?? 0;
    if (data === null || bytesLeft >= 0) return [change];
    return [{ ...change, data: data.subarray(0, Math.max(0, lastSector - offset)) }];
  });
}
