/**
 * What a seed decides before its run. Most runs are short, so that many different ones fit into an hour: long enough to start a
 * cluster, to meet faults and to recover. Some are long, because leases and slow disks need their time.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import type { WorkloadOptions } from "../../../support/history/workload.ts";
import { pick } from "../../../support/random.ts";

const LONG_MS = 20_000;
/** Members accept changes only once they have been connected for five seconds. */
const CHANGING_MS = 8_000;
/** An archiver works in steps of seconds. */
const ARCHIVING_MS = 12_000;
const THINK_MS_MAX = 500;
const CLOCK_RATES = [0.7, 0.9, 1.1, 1.4];
const SHORT_LOG = ["--experimental-snapshot-catchup-entries=5"];
const DEFAULT_TIMEOUTS = ["--election-timeout=1000", "--heartbeat-interval=100"];
/** On both sides of the size from which a value goes to a value file. */
const VALUE_BYTES = [0, 1_023, 1_024, 1_500, 3_000];
/** The scrub finds damage that no client happens to read. */
const FREQUENT_SCRUB = ["--scrub-interval=1s"];
export const NO_REPAIR = "--corruption-repair=false";
const NO_CACHES = ["--raft-cache-bytes=0", "--value-cache-bytes=0"];

/** What only some runs have, and its share of the runs that can have it. */
const SHARES = {
  hangs: 0.4,
  standby: 0.3,
  /** These two count only in runs with a standby. */
  secondStandby: 0.25,
  replica: 0.15,
  mistakes: 0.2,
  archive: 0.1,
  /** The members' wall clocks jump, whichever other faults the run has. */
  jumpingClocks: 0.05,
  failover: 0.4,
  /** Large values, with faults that are aimed at their files. */
  valueFiles: 0.25,
  /** Several members get other disks. Such a run has clients of its own, and no other scenario. */
  resets: 0.1,
  /** Some members run the previous release. Each shutdown upgrades them, or rolls them back. */
  released: 0.15,
  sickness: 0.3,
  /** Entries and values are read back from the disk. */
  noCaches: 0.25,
  /** Such a run takes several times as long as others. */
  busyClients: 0.1,
  /** The members compare their data, and that of one becomes wrong. Such a run has no other part. */
  differences: 0.08,
  blackout: 0.15,
} as const satisfies Record<string, number>;

export type Part = keyof typeof SHARES;

/** These play in a calm cluster with the default timeouts. */
const CALM_PARTS: readonly Part[] = ["failover", "sickness", "busyClients", "blackout"];

/** Parses names that are separated by commas. */
export function partsOf(text: string): readonly Part[] {
  const names = text.split(",").filter((name) => name !== "");
  if (names.every((name): name is Part => Object.hasOwn(SHARES, name))) return names;
  throw new Error(`there are the parts: ${Object.keys(SHARES).join(", ")}`);
}

export interface Settings {
  readonly has: (part: Part) => boolean;
  readonly usesAuthentication: boolean;
  /** Duration of the phase with faults. */
  readonly faultsMs: number;
  /** Faults come and end so many times as fast as in a long run. */
  readonly pace: number;
  readonly members: number;
  readonly changesMembers: boolean;
  /** How many times too fast the members' clocks may run. Empty if all are exact. */
  readonly clockRates: readonly number[];
  /** Whether the members run the release before, until each is restarted with this one. */
  readonly isUpgraded: boolean;
  readonly flags: readonly string[];
  readonly load: Pick<WorkloadOptions, "clients" | "together" | "thinkMs" | "keys" | "valueBytes">;
}

/** `needs` names the parts of the run. If it is null, the seed decides. */
export function drawSettings(random: Prng, needs: readonly Part[] | null): Settings {
  const parts = new Set<string>(needs ?? drawParts(random.fork("parts")));
  const differs = parts.has("differences");
  for (const part of parts) if (differs && part !== "differences") parts.delete(part);
  const isReset = parts.has("resets");
  const hasOwnClients = isReset || differs;
  for (const part of parts)
    if (isReset && part !== "resets" && part !== "released") parts.delete(part);
  const isLong = random.chance(0.04);
  // A standby knows the first members, and no password.
  const mayChange =
    !hasOwnClients && needs?.includes("standby") !== true && needs?.includes("mistakes") !== true;
  const usesAuthentication = random.chance(0.3) && mayChange;
  // Without a quorum no client gets a token, and the administrator could not find out whether a member was added.
  const changesMembers = random.chance(0.3) && mayChange && !usesAuthentication;
  const isUpgraded = random.chance(0.1) && mayChange && needs?.includes("busyClients") !== true;
  if (isUpgraded) parts.delete("released");
  if (usesAuthentication || changesMembers || isUpgraded) parts.delete("standby");
  // A transfer that hangs needs a known majority, and a log that no reader holds back.
  if (usesAuthentication || changesMembers || parts.has("standby") || parts.has("archive"))
    parts.delete("hangs");
  // Peers must know the member that a mistake is made with, and no other member may be lost.
  const isChanged = usesAuthentication || changesMembers || isUpgraded;
  if (isChanged || parts.has("standby") || parts.has("archive")) parts.delete("mistakes");
  if (parts.has("mistakes")) parts.delete("hangs");
  // Nothing else may cause an election or reject a write.
  if (usesAuthentication)
    for (const part of ["failover", "sickness", "blackout"]) parts.delete(part);
  if (parts.has("standby") || parts.has("archive") || parts.has("mistakes"))
    for (const part of CALM_PARTS) parts.delete(part);
  if (isUpgraded) parts.delete("sickness");
  if (isUpgraded || parts.has("released")) parts.delete("busyClients");
  const isArchived = parts.has("archive");
  const shortMs = changesMembers ? CHANGING_MS : pick(random, [1_500, 3_000, 5_000]);
  return {
    has: (part) => parts.has(part),
    usesAuthentication,
    changesMembers,
    faultsMs: isLong ? LONG_MS : isArchived ? ARCHIVING_MS : shortMs,
    pace: isLong ? 1 : pick(random, isArchived ? [1, 2] : [2, 4]),
    members: Math.max(
      hasOwnClients || parts.has("mistakes") || parts.has("busyClients") ? 3 : 1,
      pick(random, [1, 3, 3, 3, 5]),
    ),
    clockRates: random.chance(0.2) ? CLOCK_RATES : [],
    isUpgraded,
    flags: [
      ...drawFlags(random),
      ...(parts.has("busyClients") ? drawBusyFlags(random) : []),
      ...(parts.has("hangs") || differs ? SHORT_LOG : []),
      ...(differs ? drawComparisonFlags(random) : []),
      ...(CALM_PARTS.some((part) => parts.has(part)) ? DEFAULT_TIMEOUTS : []),
      ...(parts.has("valueFiles") ? FREQUENT_SCRUB : []),
      ...(parts.has("noCaches") ? NO_CACHES : []),
    ],
    load: {
      ...drawLoad(random, isArchived ? [10, 30] : [30, 100, 300]),
      ...(parts.has("valueFiles") ? { valueBytes: VALUE_BYTES } : {}),
    },
  };
}

function drawParts(random: Prng): readonly string[] {
  return Object.entries(SHARES).flatMap(([part, share]) => (random.chance(share) ? [part] : []));
}

function drawFlags(random: Prng): readonly string[] {
  const electionMs = pick(random, [300, 500, 1000]);
  return [
    "--corruption-repair",
    `--election-timeout=${electionMs}`,
    `--heartbeat-interval=${electionMs / pick(random, [5, 10])}`,
    `--watch-progress-notify-interval=${pick(random, ["100ms", "10m"])}`,
    `--snapshot-count=${pick(random, [20, 100, 1000])}`,
    `--experimental-snapshot-catchup-entries=${pick(random, [5, 50, 500])}`,
    `--wal-segment-bytes=${pick(random, [64, 512, 1_024]) * 1_024}`,
  ];
}

/** Only etcd's check raises an alarm. Without a repair, an outvoted member stays until a person restarts it. */
function drawComparisonFlags(random: Prng): readonly string[] {
  const check = `--corrupt-check-time=${pick(random, [1, 3, 10])}s`;
  return pick(random, [[check], [check, "--compare-interval=0"], [], [NO_REPAIR], [NO_REPAIR]]);
}

/** With a long log, no snapshot excuses a compacted watch. With a small budget, large lists wait for each other. */
function drawBusyFlags(random: Prng): readonly string[] {
  const flags = ["--experimental-snapshot-catchup-entries=5000", "--response-budget-bytes=1048576"];
  return flags.filter(() => random.chance(0.6));
}

/** Requests that are sent together share most of their costs, so there are more of them. */
function drawLoad(random: Prng, rates: readonly number[]): Settings["load"] {
  const clients = pick(random, [1, 3, 10]);
  const together = pick(random, [1, 5, 20]);
  const perSecond = pick(random, rates);
  const perTurn = (clients * (1 + together)) / 2;
  const thinkMs = Math.min(THINK_MS_MAX, (1_000 * perTurn) / perSecond);
  return { clients, together, thinkMs, keys: pick(random, [2, 8, 30]) };
}
