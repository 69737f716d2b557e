/**
 * In a calm cluster, the followers' disks stall, clients write, and the power of all members fails. The followers come back
 * first, so they must have every write that was acknowledged. Random faults seldom combine in this way.
 */
import { check } from "../../../support/history/violation.ts";
import { pick } from "../../../support/random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";
import { CALM_MS, SickChecks } from "./sick-checks.ts";

/** A write that was not synced may survive by chance, but the later ones wait behind it in memory. */
const WRITES = 3;
const STEP_MS_MAX = 30_000;

export class Blackout {
  readonly #parts: ScenarioParts;
  readonly #voters: readonly Member[];

  constructor(parts: ScenarioParts, voters: readonly Member[]) {
    this.#parts = parts;
    this.#voters = voters;
  }

  /** Resolves with what has happened, for the statistics. Afterward, all members run. */
  async run(): Promise<readonly string[]> {
    if (this.#voters.length < 3) return [];
    const { expect, members, world } = this.#parts;
    await world.run(CALM_MS);
    await expect("a living majority serves", this.#strike(), STEP_MS_MAX);
    for (const member of members) member.start();
    return ["power lost behind stalled disks"];
  }

  async #strike(): Promise<void> {
    const { client, members, random, workload } = this.#parts;
    const { leader } = await new SickChecks(this.#parts).leadership(this.#voters);
    const followers = this.#voters.filter((member) => member !== leader);
    for (const { machine } of followers) machine.setDiskStalled(true);
    const writing = this.#write(leader);
    await client.sleep(random.between(20, 200));
    for (const member of members) member.kill(false);
    for (const { machine } of followers) machine.setDiskStalled(false);
    const acknowledged = await writing;
    for (const member of followers) member.start();
    for (;;) {
      const revision = await workload.requests.put(pick(random, followers), "lit");
      if (revision !== null) {
        check(revision > acknowledged, "an acknowledged write is durable", () => {
          return `${leader.name} has acknowledged revision ${acknowledged}, and the others go on with ${revision}`;
        });
        return;
      }
      await client.sleep(100);
    }
  }

  /** Resolves with the revision of the last write that was acknowledged, or with 0. */
  async #write(leader: Member): Promise<number> {
    let acknowledged = 0;
    for (let count = 0; count < WRITES; count++) {
      const revision = await this.#parts.workload.requests.put(leader, "dark");
      if (revision === null) break;
      acknowledged = revision;
    }
    return acknowledged;
  }
}
