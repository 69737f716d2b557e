/** The rows of the benchmark's main table, and what each must reach. */

/** For a rate, these are ratios to etcd's. For a cost, they are upper bounds for Quorate's own figure. */
export interface Bar {
  /** What a release must reach with one member, at `KEYS` keys. Slow processors miss some floors. */
  readonly floor?: number;
  /** What the row should reach one day. Missing it fails no command. */
  readonly goal?: number;
  /** Why the row is so far from its goal. Its floor then only keeps it from getting worse. */
  readonly reason?: string;
  /**
   * What `--check` demands: what a run with `CHECK_KEYS` keys measures, with a margin of a third, since short runs scatter. They
   * end before the member has warmed up, so the floor says little about them.
   */
  readonly check?: number;
  readonly isCost?: true;
  /** A cost whose bounds are ratios to etcd's. */
  readonly isRelative?: true;
}

export const KEYS = 60_000;
export const CHECK_KEYS = 10_000;

const NEW_MEMBERS = "the members are new, and V8 is still compiling their code";
const LARGE_READS = "the kernel, TLS, and copies of the values take a third or more of the time";

/** The phases of `kubeload` that have a row. */
export const PHASES: Readonly<Record<string, Bar & { readonly row: string }>> = {
  create: { row: "create", floor: 1.2, goal: 2.5, check: 0.6, reason: NEW_MEMBERS },
  update: { row: "update", floor: 1.7, goal: 2.5, check: 0.8 },
  get: { row: "get of a random key", floor: 1.5, goal: 2, check: 0.8 },
  "list-namespace": {
    row: "list of one namespace",
    floor: 0.75,
    goal: 2.5,
    check: 0.5,
    reason: LARGE_READS,
  },
  list: { row: "list of all, in pages", floor: 1.2, goal: 2, check: 0.7 },
  "keys-only": { row: "all keys, `keys_only`", floor: 1, goal: 2, check: 0.7 },
  "range-stream": {
    row: "list of all, `RangeStream`",
    floor: 0.75,
    goal: 2.5,
    check: 0.5,
    reason: LARGE_READS,
  },
  "catch-up": { row: "watch that catches up", floor: 1, goal: 2, check: 0.9 },
  "update-compacting": { row: "update during a compaction", floor: 1.5, goal: 2.5, check: 0.45 },
  snapshot: { row: "snapshot", floor: 1, goal: 2, check: 1 },
  delete: { row: "delete of half the keys", floor: 1.6, goal: 2.5, check: 0.9 },
  heartbeat: { row: "node heartbeats", check: 0.9 },
};

export const DAY_KEYS = 20_000;
/** The phase `day-500` on new members, whose code V8 has not compiled yet. */
export const AFTER_LOAD = "after-load";
export const AT_REST = "day-idle";

type Bounds = Pick<Bar, "floor" | "goal" | "reason">;

/** The phases of an ordinary day, and the bounds for the p99 of a write and for the members' CPU time. */
export const DAY: Readonly<Record<string, { title: string; p99?: Bounds; cpu?: Bounds }>> = {
  "day-50": { title: "50 writes a second", p99: { floor: 1.26, goal: 0.75 }, cpu: { goal: 0.9 } },
  "day-500": { title: "500 writes a second", p99: { floor: 0.8, goal: 0.6 }, cpu: { goal: 0.95 } },
  [AFTER_LOAD]: {
    title: "500 writes a second, just after a bulk load",
    p99: { goal: 0.3, reason: NEW_MEMBERS },
  },
  "day-list": {
    title: "200 beside lists",
    p99: { floor: 1, goal: 0.5, reason: "lists and writes share the main thread" },
  },
  "day-upkeep": { title: "200 beside upkeep", p99: { floor: 0.04, goal: 0.015 } },
  [AT_REST]: { title: "at rest, a minute after the last write", cpu: { floor: 1, goal: 0.4 } },
};
export const DAY_FIGURES = {
  p50: "median of a write, ms",
  p99: "p99 of a write, ms",
  get: "p99 of a get, ms",
  watch: "p99 from a write to its watchers, ms",
  cpu: "CPU, % of a core",
} as const;

export const DAY_BARS: ReadonlyMap<string, Bar> = new Map(
  Object.values(DAY).flatMap(({ title, ...bounds }) =>
    (["p99", "cpu"] as const).flatMap((figure) => {
      if (bounds[figure] === undefined) return [];
      const bar: Bar = { ...bounds[figure], isCost: true, isRelative: true };
      return [[`${title}: ${DAY_FIGURES[figure]}`, bar] as const];
    }),
  ),
);

export const DISK_ROW = "bytes written to disk per byte of value";
export const MEMORY_ROW = "anonymous memory at the end, MiB";
/** Precedes the name of a small-value workload that the main table runs on three members. */
export const THREE_MEMBERS = "three members: ";

/** By the name of the row. */
export const BARS: ReadonlyMap<string, Bar> = new Map<string, Bar>([
  ...Object.values(PHASES).map((bar) => [bar.row, bar] as const),
  [DISK_ROW, { floor: 3, goal: 2, check: 5, isCost: true }],
  [MEMORY_ROW, { floor: 200, goal: 130, check: 170, isCost: true }],
  [
    `${THREE_MEMBERS}put, 1 client`,
    {
      floor: 0.85,
      goal: 1.5,
      check: 0.55,
      reason: `${NEW_MEMBERS}; each put also wakes their idle threads`,
    },
  ],
  [`${THREE_MEMBERS}put of 4 KiB, 100 clients`, { floor: 1.4, goal: 2, check: 0.85 }],
  // Small values on one member: about two thirds of the usual ratios of `npm run bench -- small`.
  ["put, 100 clients", { check: 1.1 }],
  ["linearizable get, 100 clients", { check: 1.4 }],
  ["transaction of 4 puts, 100 clients", { check: 0.9 }],
  ["lease keep-alive, 100 clients", { check: 1 }],
]);

/** One member with mutual TLS has a higher bar for snapshots. */
export const ONE_BARS: ReadonlyMap<string, Bar> = new Map<string, Bar>([
  ...BARS,
  [PHASES["snapshot"].row, { floor: 1.5, goal: 2.5 }],
]);

/** Three members with mutual TLS have a bar only for their memory. */
export const THREE_BARS: ReadonlyMap<string, Bar> = new Map<string, Bar>([
  [
    MEMORY_ROW,
    {
      floor: 2,
      goal: 1,
      isCost: true,
      isRelative: true,
      reason: "two thirds are V8's heaps and large buffers, and a quarter is the heap of malloc",
    },
  ],
]);

/** What every row of `wide` must keep to. */
export const WIDE = {
  /** The cost at ten times the data, as a multiple. */
  growth: 12,
  /** A row that takes longer than `longMs` may take this many times etcd's time. */
  ofEtcd: 1.5,
  longMs: 1000,
  /** The time and the CPU time, as multiples of another checkout's. */
  ofCheckout: 1.1,
} as const;

const CONVERTS = "etcd sends its file, whereas Quorate converts and verifies each record";
const REPLAYS = "LevelDB's iterator allocates two buffers for each record";
const COMPACTS = "each record is looked up in the index";
const COLLECTS = "the command's buffers cause full collections";
export const RESTORES = "each record is verified and inserted, and the start builds the index";
const CHECKS = "the command builds an index to count the keys, in code that V8 has yet to compile";

/** The rows of `wide` to which `WIDE.ofEtcd` does not apply, each with the reason. */
export const WIDE_EXCUSES: Readonly<Record<string, string>> = {
  "snapshot restore $snapshot $newMember":
    "etcd only copies its file, so `restore and start` is judged",
  "restore and start": RESTORES,
  "ctl snapshot save $file": CONVERTS,
  "snapshot save $file --endpoints=$endpoint": CONVERTS,
  "Maintenance.snapshot": CONVERTS,
  "snapshot status $snapshot": CHECKS,
  "ctl watch, all history": REPLAYS,
  "/v3/watch of all history": REPLAYS,
  "Client.watch, Watch.run, Watch.close: all history": REPLAYS,
  "ctl defrag --data-dir=$stoppedCopy": "the start of the command takes half of the time",
  "Kv.compact": COMPACTS,
  "ctl get --prefix": COLLECTS,
  "ctl get --prefix --stream": COLLECTS,
};

/** Upper bounds for the ratio of a figure to etcd's, or to the row's baseline. */
export interface WideBar extends Bounds {
  /** `cpuMs` is the CPU time of the client and the member together. */
  readonly figure: "ms" | "cpuMs" | "memberMs" | "memberMiB";
  /** The bounds are for Quorate's own figure. */
  readonly isAbsolute?: true;
}

export const WIDE_BARS: Readonly<Record<string, WideBar>> = {
  "ctl get, against an empty Node program": {
    figure: "ms",
    goal: 1.7,
    reason: "loading grpc-js and HTTP/2 takes most of the time",
  },
  "restore and start": { figure: "ms", goal: 0.5, reason: RESTORES },
  "ctl snapshot save $file": { figure: "cpuMs", goal: 0.5, reason: CONVERTS },
  "snapshot status $snapshot": { figure: "cpuMs", goal: 1, reason: CHECKS },
  "ctl get --prefix -w fields": { figure: "cpuMs", floor: 1.5, goal: 1 },
  "ctl get --prefix --hex": { figure: "cpuMs", floor: 1.5, goal: 1 },
  "/metrics": {
    figure: "memberMs",
    floor: 3,
    goal: 1,
    reason: "prom-client formats 3,000 lines, in code that runs too rarely to be optimized",
  },
  "ctl watch, one key's versions": { figure: "memberMs", floor: 1.5, goal: 1 },
  "anonymous memory at rest": {
    figure: "memberMiB",
    floor: 47,
    goal: 25,
    isAbsolute: true,
    reason: "most of it is the program's code and the heaps of its threads",
  },
  "five seconds of three members at rest": { figure: "memberMs", floor: 1, goal: 0.4 },
  "first transaction of a new member": { figure: "ms", floor: 3, goal: 1 },
};

/** A figure that was not measured, NaN, misses every bound. */
export function misses(bar: Bar, figure: number, bound: number | undefined): boolean {
  return bound !== undefined && !(bar.isCost ? figure <= bound : figure >= bound);
}
