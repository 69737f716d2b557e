/** Derives the cases from the calls of clean runs. */
import { CHANGES, FAULTS, type Fault, type Injection } from "./faults.ts";
import { type Phase, PHASES } from "./phases.ts";
import { type Call, CALL_NAMES, type CallName } from "./trace.ts";

export interface Case extends Injection {
  readonly phase: Phase;
}

/** One kind of call on one kind of file in one phase. */
export interface Site {
  readonly phase: Phase;
  readonly call: CallName;
  readonly file: string;
  readonly count: number;
  /** Whether the call makes something durable. */
  readonly syncs: boolean;
}

/**
 * - `part`: one case for each phase and kind of call that changes the disk
 * - `full`: each site gets an error and, if it syncs, a power cut; each phase and kind of call gets every fault
 * - `all`: every fault at the first and last calls of each site
 */
export type Depth = "part" | "full" | "all";

/** A site with more calls has a loop. Only so many at its beginning and its end are chosen. */
const ENDS = 3;

/** These cases have found bugs. They are part of every sweep, as long as their sites exist. */
const REGRESSIONS = [
  "log-release:create:data/member/store.N/N.log:1:ENOSPC",
  "log-release:create:data/member/store.N/N.log:1:EROFS",
  "log-release:sync:data/member/wal:1:ENOSPC",
  "first-start:sync:.:1:EIO+",
  "restart:access:data/member/store.N/CURRENT:1:EIO",
  "restart:access:data/member/store.N/MANIFEST-N:1:EIO",
  "join:sync:data/member/STORE.new:1:cut",
  "restore:sync:data/member:1:cut",
].map(parseCase);

/** The sites that all runs have. Others depend on the timing. */
export function sitesOf(phase: Phase, runs: readonly (readonly Call[])[]): Site[] {
  const groups = runs.map((calls) => Map.groupBy(calls, ({ name, file }) => `${name} ${file}`));
  return [...(groups[0] ?? [])].flatMap(([key, [first]]) => {
    const count = Math.min(...groups.map((group) => group.get(key)?.length ?? 0));
    if (first === undefined || count === 0) return [];
    const syncs = first.name === "sync" || (first.name === "write" && first.isSynchronous);
    return [{ phase, call: first.name, file: first.file, count, syncs }];
  });
}

/** Another `seed` chooses other calls of each site, and other faults for it. */
export function planCases(sites: readonly Site[], depth: Depth, seed: number): Case[] {
  if (depth === "all") {
    return sites.flatMap((site) =>
      placesOf(site).flatMap((nth) => faultsOf(site).map((fault) => ({ ...site, nth, fault }))),
    );
  }
  const focused = sites
    .filter(({ phase, call }) => phase.focus?.includes(call) ?? true)
    .filter(({ phase, file }) => phase.files?.test(file) ?? true)
    .filter(({ call }) => depth === "full" || CHANGES.includes(call));
  // The order of the calls depends on the timing, and must not choose the cases.
  const ordered = focused.toSorted(
    (a, b) => CALL_NAMES.indexOf(a.call) - CALL_NAMES.indexOf(b.call),
  );
  // In CI, the calls that only value files have are left to the simulation.
  const pairs = [...Map.groupBy(ordered, pairOf).values()].filter(
    (pair) => depth === "full" || pair.some(({ file }) => !file.includes(".values")),
  );
  const regressions = REGRESSIONS.filter((one) =>
    sites.some((site) => pairOf(site) === pairOf(one) && site.file === one.file),
  );
  const dealt = pairs.flatMap((pair, at) => {
    const sorted = pair.toSorted((a, b) => a.file.localeCompare(b.file));
    const cases = planPair(sorted, seed + at);
    // The steps are large, so that neighbors get different kinds of faults.
    return depth === "full" ? cases : [pick(cases, 7 * (seed + at))];
  });
  return [...new Map([...dealt, ...regressions].map((one) => [nameOf(one), one])).values()];
}

/** The cases of one phase and kind of call. */
function planPair(sites: readonly Site[], seed: number): Case[] {
  const faults = faultsOf(pick(sites, 0));
  const errors = faults.filter(({ effect }) => effect !== "power cut");
  const cuts = faults.filter(({ effect }) => effect === "power cut");
  // Between two syncs, a power cut leaves the same durable state wherever it happens.
  const syncs = sites.filter(({ syncs }) => syncs);
  const cutSites = syncs.length > 0 ? syncs : [pick(sites, seed)];
  return [...deal(errors, sites, seed), ...deal(cuts, cutSites, seed + 1)];
}

/** Gives the faults to the sites in turn, until each fault and each site is used. */
function deal(faults: readonly Fault[], sites: readonly Site[], seed: number): Case[] {
  const length = faults.length === 0 ? 0 : Math.max(sites.length, faults.length);
  return Array.from({ length }, (_, at) => {
    const site = pick(sites, at);
    const round = Math.floor(at / sites.length);
    const nth = pick(placesOf(site), Math.floor(seed / 2) + (at % sites.length) + round);
    return { ...site, nth, fault: pick(faults, seed + at) };
  });
}

function faultsOf({ call }: Site): Fault[] {
  return FAULTS.filter(({ calls }) => calls.includes(call));
}

function placesOf({ count }: Site): number[] {
  const all = Array.from({ length: count }, (_, at) => at + 1);
  return all.filter((nth) => nth <= ENDS || nth > count - ENDS);
}

function pick<T>(items: readonly T[], at: number): T {
  return items[at % items.length] as T;
}

export function pairOf({ phase, call }: Pick<Site, "phase" | "call">): string {
  return `${phase.name}:${call}`;
}

/** Such as `flush:create:data/member/store.N/N.log:2:ENOSPC+`. */
export function nameOf({ phase, call, file, nth, fault }: Case): string {
  return [phase.name, call, file, nth, fault.name].join(":");
}

export function parseCase(name: string): Case {
  const [phaseName, callName, file = "", nth, faultName] = name.split(":");
  const phase = PHASES.find((known) => known.name === phaseName);
  const fault = FAULTS.find((known) => known.name === faultName);
  const call = fault?.calls.find((known) => known === callName);
  if (phase === undefined || fault === undefined || call === undefined || !(Number(nth) >= 1)) {
    throw new Error(`${name} is not PHASE:CALL:FILE:NTH:FAULT with a fault that the call can meet`);
  }
  return { phase, call, file, nth: Number(nth), fault };
}
