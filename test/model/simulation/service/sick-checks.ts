/** What the scenarios with a sick member do to it, and what they demand of the cluster meanwhile. */
import { leaseGrantRequest } from "../../../../src/api/gen/lease.ts";
import { Lease, Maintenance } from "../../../../src/api/gen/methods.ts";
import { renewOnce } from "../../../support/history/leases.ts";
import { check } from "../../../support/history/violation.ts";
import { Watcher } from "../../../support/history/watcher.ts";
import { pick } from "../../../support/random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";

/** Longer than a member stays impaired after its fault. */
export const CALM_MS = 7_000;
/** A verdict, a transfer over a slow link, and a repeated one if the first attempt has failed. */
export const RECOVERY_MS = 4_000;
export const REQUEST_MS_MAX = 250;
export const CALL_MS = 1_000;
const LEASE_TTL = 4;

/** Begins a fault, and returns how to end it. */
export type Begin = () => () => void;

export class SickChecks {
  readonly #parts: ScenarioParts;

  constructor(parts: ScenarioParts) {
    this.#parts = parts;
  }

  faultsOf(member: Member): Record<string, Begin> {
    const { random, world } = this.#parts;
    const { machine } = member;
    return {
      "stalled disk": () => {
        machine.setDiskStalled(true);
        return () => machine.setDiskStalled(false);
      },
      "slow disk": () => {
        machine.diskMs = pick(random, [300, 2_000]);
        return () => (machine.diskMs = 0.3);
      },
      "late links": () => this.moveAway(member, pick(random, [100, 200, 300])),
      "cut off": () => {
        for (const [from, to] of this.#linksOf(member)) world.network.cut(from, to, true);
        return () => world.network.healAll();
      },
      "starved process": () => {
        let isOver = false;
        const cycle = (): void => {
          if (isOver) return;
          machine.setStopped(true);
          world.schedule.after(450, () => machine.setStopped(false));
          world.schedule.after(500, cycle);
        };
        cycle();
        return () => (isOver = true);
      },
    };
  }

  /** Delays the member's peer traffic in each direction. Returns how to end that. */
  moveAway(member: Member, lateMs: number): () => void {
    const { network } = this.#parts.world;
    for (const [from, to] of this.#linksOf(member)) network.delay(from, to, lateMs);
    return () => network.healAll();
  }

  /** Keeps the disks busy until the members have judged each other. */
  async awaitVerdicts(members: readonly Member[], ms: number = RECOVERY_MS): Promise<void> {
    const { client, random, workload } = this.#parts;
    for (const endMs = client.now() + ms; client.now() < endMs; await client.sleep(200))
      void workload.requests.put(pick(random, members), "sickening");
  }

  /** Fails the run unless the member answers a write and a linearizable read in time. */
  async demandService(member: Member, claim: string, withinMs: number, why: string): Promise<void> {
    const { client, workload } = this.#parts;
    const beganMs = client.now();
    const isServed =
      (await workload.requests.put(member, "sick")) !== null &&
      (await workload.requests.get(member, "sick", false)) !== null;
    const tookMs = client.now() - beganMs;
    check(
      isServed && tookMs <= withinMs,
      claim,
      () => `${why}: ${tookMs.toFixed(0)} ms at ${member.name}`,
    );
  }

  /** Opens a watch from the newest revision on. The watcher itself checks that it gets each event once and in order. */
  async watchAt(member: Member): Promise<Watcher> {
    const { client, workload } = this.#parts;
    const watcher = new Watcher(
      "a watcher of the sick member",
      client,
      workload.history,
      () => member,
    );
    watcher.next = ((await workload.requests.put(member, "sick")) ?? 1) + 1;
    watcher.open();
    return watcher;
  }

  /** Fails the run unless the watcher still has its first stream, and gets the event of a write at `writer`. */
  async demandEvents(watcher: Watcher, writer: Member, why: string): Promise<void> {
    const { client, workload } = this.#parts;
    const revision = (await workload.requests.put(writer, "sick")) ?? Infinity;
    await client.sleep(CALL_MS);
    check(
      watcher.streams === 1 && watcher.next > revision,
      "a watch does not notice a sick disk",
      () => {
        return `${why}: stream ${watcher.streams} waits for ${watcher.next} after ${revision}`;
      },
    );
  }

  /** Grants a lease. The returned function renews it at a member until its TTL has passed after the verdicts. */
  async lease(leader: Member): Promise<(member: Member) => Promise<void>> {
    const { client } = this.#parts;
    const request = leaseGrantRequest({ ttl: LEASE_TTL });
    for (; ; await client.sleep(100)) {
      const answer = await client.call(leader, Lease.leaseGrant, request, CALL_MS);
      if (answer.kind === "ok") return (member) => this.#renew(member, answer.response.id);
    }
  }

  /** Fails the run unless one of the `candidates` leads. */
  async leadership(candidates: readonly Member[]): Promise<{ leader: Member; term: number }> {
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

  /** Like etcd's client, it does not wait for the answer to one renewal before it sends the next. */
  async #renew(member: Member, id: bigint): Promise<void> {
    const { client } = this.#parts;
    const renewals = [];
    const untilMs = client.now() + RECOVERY_MS + LEASE_TTL * 1000;
    for (; client.now() < untilMs; await client.sleep(500))
      renewals.push(renewOnce(client, member, id));
    const ttls = (await Promise.all(renewals)).map((renewal) => renewal?.ttl ?? null);
    check(ttls.at(-1) === LEASE_TTL, "a renewed lease outlives a sick member", () =>
      ttls.join(" "),
    );
  }

  #linksOf({ address }: Member): (readonly [string, string])[] {
    const peers = this.#parts.members
      .map((member) => member.address)
      .filter((other) => other !== address);
    return peers.flatMap((peer) => [[address, peer] as const, [peer, address] as const]);
  }
}
