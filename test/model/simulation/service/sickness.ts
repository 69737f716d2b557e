/**
 * In a calm cluster with the default timeouts, one voter falls sick, or all become equally slow. Random faults cannot judge how
 * soon the others serve again, since any of them may hold up a request.
 */
import { leaseGrantRequest } from "../../../../src/api/gen/lease.ts";
import { Lease, Maintenance } from "../../../../src/api/gen/methods.ts";
import { renewOnce } from "../../../support/history/leases.ts";
import { check } from "../../../support/history/violation.ts";
import { FAST } from "../machines/network.ts";
import { pick } from "../random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";

/** Longer than a member stays impaired after its fault. */
const CALM_MS = 7_000;
/** A verdict, a transfer over a slow link, and a repeated one if the first attempt has failed. */
const RECOVERY_MS = 4_000;
const REQUEST_MS_MAX = 250;
const EQUALLY_SLOW_MS = 4_000;
const CALL_MS = 1_000;
const STEP_MS_MAX = 30_000;
const LEASE_TTL = 4;

/** Begins a fault, and returns how to end it. */
type Begin = () => () => void;

export class Sickness {
  readonly #parts: ScenarioParts;
  readonly #voters: readonly Member[];

  constructor(parts: ScenarioParts, voters: readonly Member[]) {
    this.#parts = parts;
    this.#voters = voters;
  }

  /** Resolves with what has happened, for the statistics. Afterwards all members run and can reach each other. */
  async run(): Promise<readonly string[]> {
    if (this.#voters.length < 3) return [];
    const { expect, random, world } = this.#parts;
    await world.run(CALM_MS);
    const work = random.chance(0.25) ? this.#slowDownAll() : this.#sickenOne();
    await expect("a living majority serves", work, STEP_MS_MAX);
    return [await work];
  }

  async #sickenOne(): Promise<string> {
    const { client, random, workload } = this.#parts;
    const { leader } = await this.#leadership(this.#voters);
    const sick = random.chance(0.7) ? leader : pick(random, this.#voters);
    const healthy = this.#voters.filter((member) => member !== sick);
    const [name, begin] = pick(random, Object.entries(this.#faultsOf(sick)));
    const lease = await this.#grant(leader);
    const end = begin();
    const recoveredAtMs = client.now() + RECOVERY_MS;
    const renewing = this.#renew(pick(random, healthy), lease, recoveredAtMs + LEASE_TTL * 1000);
    while (client.now() < recoveredAtMs) {
      void workload.requests.put(pick(random, this.#voters), "sickening");
      await client.sleep(200);
    }
    const next = await this.#leadership(healthy);
    for (const member of healthy) {
      const beganMs = client.now();
      const isServed =
        (await workload.requests.put(member, "sick")) !== null &&
        (await workload.requests.get(member, "sick", false)) !== null;
      const tookMs = client.now() - beganMs;
      check(
        isServed && tookMs <= REQUEST_MS_MAX,
        "a sick member does not hold up the others",
        () => {
          return `${name} of ${sick.name}: ${tookMs.toFixed(0)} ms at ${member.name}`;
        },
      );
    }
    await renewing;
    const losesPower = random.chance(0.5);
    if (losesPower)
      for (const member of random.chance(0.5) ? [sick] : this.#voters) member.kill(false);
    end();
    for (const member of this.#voters) member.start();
    if (losesPower) return `${name}, then power lost`;
    await client.sleep(CALM_MS);
    const { term } = await this.#leadership(this.#voters);
    // A member that was cut off may have called an election.
    check(
      term === next.term || name === "cut off",
      "a member that recovers does not take over",
      () => name,
    );
    return name;
  }

  #faultsOf({ machine, address }: Member): Record<string, Begin> {
    const { random, world, members } = this.#parts;
    const { network, schedule } = world;
    const peers = members.map((member) => member.address).filter((other) => other !== address);
    const links = peers.flatMap((peer) => [[address, peer] as const, [peer, address] as const]);
    return {
      "stalled disk": () => {
        machine.setDiskStalled(true);
        return () => machine.setDiskStalled(false);
      },
      "slow disk": () => {
        machine.diskMs = pick(random, [300, 2_000]);
        return () => (machine.diskMs = 0.3);
      },
      "late links": () => {
        const lateMs = pick(random, [100, 200, 300]);
        for (const [from, to] of links) network.delay(from, to, lateMs);
        return () => network.healAll();
      },
      "cut off": () => {
        for (const [from, to] of links) network.cut(from, to, true);
        return () => network.healAll();
      },
      "starved process": () => {
        let isOver = false;
        const cycle = (): void => {
          if (isOver) return;
          machine.setStopped(true);
          schedule.after(450, () => machine.setStopped(false));
          schedule.after(500, cycle);
        };
        cycle();
        return () => (isOver = true);
      },
    };
  }

  async #slowDownAll(): Promise<string> {
    const { client, members, random, workload, world } = this.#parts;
    const before = await this.#leadership(this.#voters);
    const what = pick(random, ["disks", "links"] as const);
    if (what === "links")
      world.network.conditions = { delayLeast: pick(random, [60, 200]), delayMean: 5 };
    else for (const { machine } of members) machine.diskMs = 200;
    for (const endMs = client.now() + EQUALLY_SLOW_MS; client.now() < endMs;)
      await workload.requests.put(pick(random, this.#voters), "slow");
    world.network.conditions = FAST;
    for (const { machine } of members) machine.diskMs = 0.3;
    const { term } = await this.#leadership(this.#voters);
    check(term === before.term, "equally slow members keep their leader", () => what);
    return `all ${what} slow`;
  }

  /** Like etcd's client, it does not wait for the answer to one renewal before it sends the next. */
  async #renew(member: Member, id: bigint, untilMs: number): Promise<void> {
    const { client } = this.#parts;
    const renewals = [];
    while (client.now() < untilMs) {
      renewals.push(renewOnce(client, member, id));
      await client.sleep(500);
    }
    const ttls = (await Promise.all(renewals)).map((renewal) => renewal?.ttl ?? null);
    check(ttls.at(-1) === LEASE_TTL, "a renewed lease outlives a sick member", () =>
      ttls.join(" "),
    );
  }

  async #grant(member: Member): Promise<bigint> {
    const { client } = this.#parts;
    for (;;) {
      const request = leaseGrantRequest({ ttl: LEASE_TTL });
      const answer = await client.call(member, Lease.leaseGrant, request, CALL_MS);
      if (answer.kind === "ok") return answer.response.id;
      await client.sleep(100);
    }
  }

  /** Fails the run unless one of the `candidates` leads. */
  async #leadership(candidates: readonly Member[]): Promise<{ leader: Member; term: number }> {
    let found = null;
    for (const leader of candidates) {
      const answer = await this.#parts.client.call(leader, Maintenance.status, {}, CALL_MS);
      if (answer.kind === "ok" && answer.response.leader === answer.response.header?.memberId)
        found = { leader, term: answer.response.raftTerm };
    }
    check(found !== null, "a healthy member leads", () =>
      candidates.map(({ name }) => name).join(" "),
    );
    return found as NonNullable<typeof found>;
  }
}
