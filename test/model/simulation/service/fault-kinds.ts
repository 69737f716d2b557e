/** What may go wrong on the machines and between them. */
import type { Prng } from "../../../../src/base/prng.ts";
import { FAST, type Network } from "../machines/network.ts";
import { pick } from "../../../support/random.ts";
import type { FaultTarget } from "./faults.ts";
import type { Member } from "./member.ts";
import type { Settings } from "./settings.ts";

export interface Kind {
  /** Mean milliseconds between two faults of this kind. */
  readonly every: number;
  /** Mean duration in milliseconds. */
  readonly lasts: number;
  /** The share of the runs that have it, if that does not depend on how many other kinds they have. */
  readonly share?: number;
  /** Begins the fault. Returns how to end it; null if it can do no harm now. */
  readonly begin: (members: readonly Member[]) => (() => void) | null;
}

export interface FaultContext {
  readonly target: FaultTarget;
  readonly random: Prng;
  /** Clocks may run so many times too fast. Empty if all clocks are exact. */
  readonly clockRates: readonly number[];
  readonly has: Settings["has"];
  /** Whether the data of one member may be lost now. */
  readonly loseCopy: () => boolean;
}

/** All kinds of faults, by name. */
export function faultKinds({
  target,
  random,
  clockRates,
  has,
  loseCopy,
}: FaultContext): Readonly<Record<string, Kind>> {
  const { world, clientAddress } = target;
  const { network } = world;
  const some = (members: readonly Member[]): readonly Member[] => {
    const chosen = members.filter(() => random.chance(0.5));
    return chosen.length === 0 ? [pick(random, members)] : chosen;
  };
  const killed =
    (choose: (members: readonly Member[]) => readonly Member[], hasPower: boolean) =>
    (members: readonly Member[]): (() => void) | null => {
      const victims = choose(members).filter(({ machine }) => machine.isRunning);
      if (victims.length === 0) return null;
      for (const member of victims) member.kill(hasPower);
      return () => victims.forEach((member) => member.start());
    };
  const one = (members: readonly Member[]): readonly Member[] => [pick(random, members)];
  const each = (
    members: readonly Member[],
    begin: (member: Member) => void,
    end: (member: Member) => void,
  ): (() => void) => {
    for (const member of members) begin(member);
    return () => members.forEach(end);
  };
  const damaged =
    (kind: "bit" | "sector") =>
    (members: readonly Member[]): (() => void) | null => {
      const [victim] = one(members);
      // Otherwise the others may be no quorum, without which a member cannot be rebuilt.
      if (victim === undefined || target.votersLeast < 3 || !loseCopy()) return null;
      victim.damageLog(kind);
      return () => victim.start();
    };
  return {
    "process killed": { every: 4_000, lasts: 1_000, begin: killed(one, true) },
    "several processes killed": { every: 9_000, lasts: 1_500, begin: killed(some, true) },
    "power lost": { every: 6_000, lasts: 1_000, begin: killed(one, false) },
    "power of all lost": { every: 15_000, lasts: 500, begin: killed((all) => all, false) },
    "process stopped": {
      every: 5_000,
      lasts: 2_000,
      begin: (members) =>
        each(
          one(members),
          ({ machine }) => machine.setStopped(true),
          ({ machine }) => machine.setStopped(false),
        ),
    },
    "event loop blocked": {
      every: 3_000,
      lasts: 300,
      begin: (members) =>
        each(
          one(members),
          ({ machine }) => machine.setStopped(true),
          ({ machine }) => machine.setStopped(false),
        ),
    },
    "members restarted in turn": {
      every: 15_000,
      lasts: 4_000,
      begin: (members) => {
        let at = 0;
        let isOver = false;
        const next = (): void => {
          if (isOver) return;
          members[at++]?.restart();
          if (at < members.length) world.schedule.after(random.between(300, 1_500), next);
        };
        next();
        return () => (isOver = true);
      },
    },
    "members cut off": {
      every: 5_000,
      lasts: 3_000,
      begin: (members) => cut(network, members, some(members), () => true),
    },
    "links cut in one direction": {
      every: 5_000,
      lasts: 3_000,
      begin: (members) => cut(network, members, members, () => random.chance(0.3)),
    },
    "connections broken": {
      every: 2_000,
      lasts: 0,
      begin: (members) => {
        const all = [clientAddress, ...members.map(({ address }) => address)];
        const broken = network.breakPipes(pick(random, all), pick(random, all));
        return broken > 0 ? () => {} : null;
      },
    },
    "connections refused": {
      every: 4_000,
      lasts: 1_500,
      begin: (members) => {
        // To the others, this looks like the death of its process.
        const { address } = pick(random, members);
        const refuse = (other: Member, isRefused: boolean): void => {
          network.refuse(address, other.address, isRefused);
          network.refuse(other.address, address, isRefused);
          if (isRefused) network.breakPipes(address, other.address);
        };
        return each(
          random.chance(0.5) ? members : some(members),
          (other) => refuse(other, true),
          (other) => refuse(other, false),
        );
      },
    },
    "clients read slowly": {
      every: 6_000,
      lasts: 3_000,
      begin: () => {
        network.readMs = pick(random, [5, 50, 500]);
        return () => (network.readMs = 0);
      },
    },
    "clients cut off": {
      every: 5_000,
      lasts: 2_000,
      begin: (members) => {
        return each(
          some(members),
          ({ machine }) => network.cut(clientAddress, machine.address, true),
          ({ machine }) => network.cut(clientAddress, machine.address, false),
        );
      },
    },
    "network slow": {
      every: 6_000,
      lasts: 3_000,
      begin: () => {
        network.conditions = { delayLeast: 1, delayMean: pick(random, [5, 50, 300]) };
        return () => (network.conditions = FAST);
      },
    },
    "disk slow": {
      every: 5_000,
      lasts: 3_000,
      begin: (members) => {
        const diskMs = pick(random, [10, 100, 1_000]);
        return each(
          some(members),
          ({ machine }) => (machine.diskMs = diskMs),
          ({ machine }) => (machine.diskMs = 0.3),
        );
      },
    },
    "disk stalled": {
      every: 8_000,
      lasts: 4_000,
      begin: (members) =>
        each(
          one(members),
          ({ machine }) => machine.setDiskStalled(true),
          ({ machine }) => machine.setDiskStalled(false),
        ),
    },
    "disk fails": {
      every: 8_000,
      lasts: 1_000,
      begin: (members) => {
        const [victim] = one(members);
        if (victim === undefined || !victim.machine.isRunning) return null;
        victim.hasFailingDisk = true;
        victim.machine.disk.failure = "EIO";
        return () => {
          // A disk that has failed a write cannot be trusted by the same process.
          victim.kill(true);
          victim.machine.disk.failure = null;
          victim.hasFailingDisk = false;
          victim.start();
        };
      },
    },
    "log damaged": { every: 15_000, lasts: 500, begin: damaged("bit") },
    "log block misdirected": { every: 15_000, lasts: 500, begin: damaged("sector") },
    "disk full": {
      every: 8_000,
      lasts: 2_000,
      begin: (members) =>
        each(
          one(members),
          ({ machine }) => (machine.disk.bytesMax = machine.disk.bytes),
          ({ machine }) => (machine.disk.bytesMax = Infinity),
        ),
    },
    "clocks run apart": {
      every: 4_000,
      lasts: 8_000,
      begin: (members) => {
        if (clockRates.length === 0) return null;
        return each(
          some(members),
          ({ machine }) => machine.setClockRate(pick(random, clockRates)),
          ({ machine }) => machine.setClockRate(1),
        );
      },
    },
    "wall clock jumps": {
      ...(has("jumpingClocks") ? { share: 1 } : {}),
      every: 5_000,
      lasts: 10_000,
      begin: (members) => {
        const jump = (random.next() - 0.5) * 7_200_000;
        return each(
          some(members),
          ({ machine }) => (machine.wallOffsetMs = jump),
          ({ machine }) => (machine.wallOffsetMs = 0),
        );
      },
    },
  };
}

/** Cuts the links between `apart` and the other members for which `isCut` returns true. */
function cut(
  network: Network,
  members: readonly Member[],
  apart: readonly Member[],
  isCut: () => boolean,
): (() => void) | null {
  const links: [string, string][] = [];
  for (const a of apart) {
    for (const b of members) {
      if (a === b || (apart !== members && apart.includes(b))) continue;
      const [from, to] = [a.machine.address, b.machine.address];
      if (isCut()) links.push([from, to]);
      if (apart !== members && isCut()) links.push([to, from]);
    }
  }
  if (links.length === 0) return null;
  for (const [from, to] of links) network.cut(from, to, true);
  return () => links.forEach(([from, to]) => network.cut(from, to, false));
}
