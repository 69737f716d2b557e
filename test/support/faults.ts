/**
 * The faults of a running member's process, disk, and clock. For its links, sickness.ts has a proxy that needs no privileges, and
 * private-network.ts has real routes and queues.
 */
import {
  closeSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { type Member, preloaded } from "./cluster.ts";
import { succeed } from "./tools.ts";

/** A fault that has begun. */
export interface Bout extends Disposable {
  /** Also releases what is being held. Only the first call counts. */
  readonly end: () => void;
}

export interface CountedBout extends Bout {
  /** How many calls, packets or time slices of the member it has held up so far. 0 means that it has had no effect. */
  hits(): number;
}

export function boutOf(undo: () => void): Bout {
  let isOver = false;
  const end = (): void => {
    if (!isOver) undo();
    isOver = true;
  };
  return { end, [Symbol.dispose]: end };
}

/** The processes stand still, and their connections stay open. */
export function pause(...members: readonly Member[]): Bout {
  for (const member of members) member.signal("SIGSTOP");
  return boutOf(() => members.forEach((member) => member.signal("SIGCONT")));
}

/** The process runs for `runsMs` in every `everyMs`. */
export function starve(member: Member, runsMs: number, everyMs: number): CountedBout {
  let hits = 0;
  let timer: NodeJS.Timeout;
  const stop = (): void => {
    member.signal("SIGSTOP");
    timer = setTimeout(resume, everyMs - runsMs);
  };
  const resume = (): void => {
    if (member.running && /\) T /.test(readFileSync(`/proc/${member.pid}/stat`, "latin1"))) hits++;
    member.signal("SIGCONT");
    timer = setTimeout(stop, runsMs);
  };
  stop();
  const end = (): void => {
    clearTimeout(timer);
    member.signal("SIGCONT");
  };
  return { ...boutOf(end), hits: () => hits };
}

/** The positions of the two `struct delay` of slow-disk.c, each of two doubles. */
const DELAY_AT = { writes: 0, reads: 16 };
const DELAYS_BYTES = 32;

/** Returns the path of the program. It needs Linux 5.19 and `cc`. */
export async function buildSlowDisk(folder: string): Promise<string> {
  const program = join(folder, "slow-disk");
  await succeed(["cc", "-O2", "-o", program, join(import.meta.dirname, "../bench/slow-disk.c")]);
  return program;
}

/** From its next start on, the member runs under the `program` of `buildSlowDisk`. */
export function useSlowDisk(member: Member, program: string): void {
  writeFileSync(`${member.dataDir}.delays`, Buffer.alloc(DELAYS_BYTES));
  member.command = [program, "0", ...member.command];
}

/** Delays system calls of Quorate or etcd, after `useSlowDisk`. `Infinity` is a stall. */
export function slowDown(member: Member, calls: "writes" | "reads", ms: number): CountedBout {
  const [file, at] = [`${member.dataDir}.delays`, DELAY_AT[calls]];
  const set = (value: number): void => {
    const fd = openSync(file, "r+");
    writeSync(fd, Float64Array.of(value), 0, 8, at);
    closeSync(fd);
  };
  const before = readFileSync(file).readDoubleLE(at + 8);
  set(ms);
  return { ...boutOf(() => set(0)), hits: () => readFileSync(file).readDoubleLE(at + 8) - before };
}

/** The command of a member for `harmLog`. Small writes may come from the event loop, and are spared unless `writers` is "all". */
export function withLogFaults(writers: "thread" | "all" = "thread"): readonly string[] {
  return preloaded(import.meta.resolve(`./slow-disk-preload.ts?${writers}`));
}

/** Each write of the log takes longer by so many milliseconds, hangs, or fails. The store's files stay healthy. */
export function harmLog({ dataDir }: Member, order: number | "forever" | "EIO"): Bout {
  writeFileSync(`${dataDir}.slow`, String(order));
  return boutOf(() => rmSync(`${dataDir}.slow`, { force: true }));
}

let fillers = 0;

/** Another program's file in `folder` leaves only `leftBytes` of a disk from small-disk.ts. */
export function fillDisk(folder: string, leftBytes = 0): Bout {
  const filler = join(folder, `filler-${++fillers}`);
  const { bavail, bsize } = statfsSync(folder);
  try {
    writeFileSync(filler, Buffer.alloc(Math.floor(bavail * bsize - leftBytes)));
  } catch (error) {
    // A member has used some of the space meanwhile, so the disk is full all the same.
    if (leftBytes > 0 || (error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  }
  return boutOf(() => rmSync(filler, { force: true }));
}

/** The command of a member for `setClock`. */
export function withWrongClock(): readonly string[] {
  return preloaded(import.meta.resolve("./wrong-clock-preload.ts"));
}

/** The member reads this setting ten times a second, and starts with the right time. */
export function setClock({ dataDir }: Member, aheadMs: number): void {
  writeFileSync(`${dataDir}.clock.new`, String(aheadMs));
  renameSync(`${dataDir}.clock.new`, `${dataDir}.clock`);
}
