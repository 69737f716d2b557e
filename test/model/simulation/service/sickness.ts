/**
 * In a calm cluster with the default timeouts, one voter falls sick, alone or beside another trouble, or all become equally slow.
 * Random faults cannot judge how soon the others serve again, since any of them may hold up a request.
 */
import { check } from "../../../support/history/violation.ts";
import { FAST } from "../machines/network.ts";
import { pick } from "../../../support/random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";
import { CALM_MS, REQUEST_MS_MAX, SickChecks } from "./sick-checks.ts";
import { SickPair } from "./sick-pair.ts";

const EQUALLY_SLOW_MS = 4_000;
const STEP_MS_MAX = 90_000;

export class Sickness {
  readonly #parts: ScenarioParts;
  readonly #voters: readonly Member[];
  readonly #checks: SickChecks;

  constructor(parts: ScenarioParts, voters: readonly Member[]) {
    this.#parts = parts;
    this.#voters = voters;
    this.#checks = new SickChecks(parts);
  }

  /** Resolves with what has happened, for the statistics. Afterwards all members run and can reach each other. */
  async run(): Promise<readonly string[]> {
    if (this.#voters.length < 3) return [];
    const { expect, random, world } = this.#parts;
    await world.run(CALM_MS);
    const one = (): Promise<string> => this.#sickenOne();
    const pair = (): Promise<string> => new SickPair(this.#parts, this.#voters).run();
    const work = this.#voters.some(({ hasRunRelease }) => hasRunRelease)
      ? this.#sickenAmongReleases()
      : pick(random, [one, one, pair, pair, () => this.#slowDownAll()])();
    await expect("a living majority serves", work, STEP_MS_MAX);
    return [await work];
  }

  async #sickenOne(): Promise<string> {
    const { random } = this.#parts;
    const checks = this.#checks;
    const { leader } = await checks.leadership(this.#voters);
    const sick = random.chance(0.7) ? leader : pick(random, this.#voters);
    const healthy = this.#voters.filter((member) => member !== sick);
    const [name, begin] = pick(random, Object.entries(checks.faultsOf(sick)));
    const why = `${name} of ${sick.name}`;
    const forwards = name.endsWith("disk");
    const renewAt = await checks.lease(leader);
    const watcher = await checks.watchAt(sick);
    const end = begin();
    const renewing = renewAt(pick(random, forwards ? this.#voters : healthy));
    await checks.awaitVerdicts(this.#voters);
    const next = await checks.leadership(healthy);
    for (const member of healthy)
      await checks.demandService(
        member,
        "a sick member does not hold up the others",
        REQUEST_MS_MAX,
        why,
      );
    if (forwards) {
      await checks.demandService(
        sick,
        "a sick disk does not hold up its own clients",
        REQUEST_MS_MAX,
        why,
      );
      await checks.demandEvents(watcher, next.leader, why);
    }
    await renewing;
    const losesPower = random.chance(0.5);
    if (losesPower) {
      watcher.close();
      for (const member of random.chance(0.5) ? [sick] : this.#voters) member.kill(false);
    }
    end();
    for (const member of this.#voters) member.start();
    if (losesPower) return `${name}, then power lost`;
    await checks.awaitVerdicts(healthy, CALM_MS);
    if (forwards) await checks.demandEvents(watcher, sick, `after the ${why}`);
    watcher.close();
    const { term } = await checks.leadership(this.#voters);
    // A member that was cut off may have called an election.
    check(
      term === next.term || name === "cut off",
      "a member that recovers does not take over",
      () => name,
    );
    return name;
  }

  /**
   * Earlier releases neither forward calls nor take them, and 0.1.0 reports no health. So any request may be slow. The history
   * still checks every answer, and all members must serve again afterward.
   */
  async #sickenAmongReleases(): Promise<string> {
    const { client, random, workload } = this.#parts;
    const checks = this.#checks;
    const { leader } = await checks.leadership(this.#voters);
    const sick = random.chance(0.5) ? leader : pick(random, this.#voters);
    const [name, begin] = pick(random, Object.entries(checks.faultsOf(sick)));
    const watcher = await checks.watchAt(sick);
    const end = begin();
    const requests = [];
    for (const endMs = client.now() + CALM_MS; client.now() < endMs; await client.sleep(200))
      requests.push(
        workload.requests.put(pick(random, this.#voters), "sick"),
        workload.requests.get(pick(random, this.#voters), "sick", false),
      );
    end();
    await Promise.all(requests);
    await checks.awaitVerdicts(this.#voters, CALM_MS);
    const claim = "members of different releases recover from a sickness";
    for (const member of this.#voters)
      await checks.demandService(member, claim, REQUEST_MS_MAX, `${name} of ${sick.name}`);
    watcher.close();
    return `${name} among releases`;
  }

  async #slowDownAll(): Promise<string> {
    const { client, members, random, workload, world } = this.#parts;
    const before = await this.#checks.leadership(this.#voters);
    const what = pick(random, ["disks", "links"] as const);
    // No election could finish on disks that take longer than the election timeout.
    const diskMs = pick(random, [200, 1_200]);
    if (what === "links")
      world.network.conditions = { delayLeast: pick(random, [60, 200]), delayMean: 5 };
    else for (const { machine } of members) machine.diskMs = diskMs;
    for (const endMs = client.now() + EQUALLY_SLOW_MS; client.now() < endMs;)
      await workload.requests.put(pick(random, this.#voters), "slow");
    world.network.conditions = FAST;
    for (const { machine } of members) machine.diskMs = 0.3;
    const { term } = await this.#checks.leadership(this.#voters);
    check(term === before.term, "equally slow members keep their leader", () => what);
    return `all ${what} slow`;
  }
}
