/**
 * In a calm cluster with the default timeouts, a voter with busy clients gets a slow disk, and at another time a stalled one.
 * While it forwards their calls, its forwarding peer goes down, links are cut, and it goes down itself, in any order.
 */
import { pick, shuffled } from "../../../support/random.ts";
import { BusyLoad } from "./busy-load.ts";
import { BusyWatches } from "./busy-watches.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";
import { CALM_MS, RECOVERY_MS, SickChecks } from "./sick-checks.ts";

const SCENARIO_MS_MAX = 300_000;
const MANY_WATCHES = 18;
/** With the election after it, the longest cut leaves a member without a quorum for less than ten seconds. */
const CUTS_MS = [500, 1_500, 3_000, 6_000];

export class BusyClients {
  readonly #parts: ScenarioParts;
  readonly #sick: Member;
  readonly #voters: readonly Member[];
  readonly #others: readonly Member[];
  readonly #checks: SickChecks;
  readonly #watches: BusyWatches;
  readonly #load: BusyLoad;
  #healDisk: (() => void) | undefined;

  constructor(parts: ScenarioParts, voters: readonly Member[]) {
    this.#parts = parts;
    this.#voters = voters;
    this.#sick = pick(parts.random, voters);
    this.#others = voters.filter((member) => member !== this.#sick);
    this.#checks = new SickChecks(parts);
    this.#watches = new BusyWatches(parts);
    this.#load = new BusyLoad(parts, this.#sick, this.#others, this.#watches);
  }

  /** Resolves with what has happened during forwarding. Afterwards all members run and can reach each other. */
  async run(): Promise<readonly string[]> {
    if (this.#voters.length < 3) return [];
    await this.#parts.world.run(CALM_MS);
    await this.#parts.expect("a living majority serves", this.#play(), SCENARIO_MS_MAX);
    return [...this.#load.reached];
  }

  async #play(): Promise<void> {
    const { random, workload } = this.#parts;
    await this.#load.prepare();
    this.#watches.keepAt(this.#sick, MANY_WATCHES);
    for (const member of this.#others) this.#watches.keepAt(member, 2);
    const loading = this.#load.run();
    for (const disk of shuffled(random, ["slow disk", "stalled disk"])) await this.#sicken(disk);
    this.#load.stop();
    await loading;
    for (const member of this.#voters) {
      await workload.untilServing(member);
      await this.#load.demandLists(member);
    }
    await this.#watches.finish(`after the recovery of ${this.#sick.name}`);
  }

  async #sicken(disk: string): Promise<void> {
    const { client, random } = this.#parts;
    const troubles = {
      "forwarding peer down": () =>
        this.#takeDown(this.#forwardingPeer() ?? pick(random, this.#others)),
      "member down": () => this.#takeDown(this.#sick),
      cut: () => this.#cut(),
    };
    for (const [name, cause] of shuffled(random, Object.entries(troubles))) {
      this.#healDisk ??= this.#checks.faultsOf(this.#sick)[disk]?.();
      await this.#awaitForwarding();
      await client.sleep(random.between(0, 2_000));
      this.#watches.review(`${disk} of ${this.#sick.name}`);
      this.#load.note(`${disk}, ${name}`);
      if (this.#watches.openCount >= MANY_WATCHES) this.#load.note("many watches");
      this.#sick.onLog(`has a ${disk}, and now: ${name}`);
      await cause();
      await this.#awaitQuorum();
      this.#watches.review(`${disk} of ${this.#sick.name}, ${name}`);
    }
    this.#heal();
    await client.sleep(random.between(0, CALM_MS));
  }

  #heal(): void {
    this.#healDisk?.();
    this.#healDisk = undefined;
  }

  #forwardingPeer(): Member | undefined {
    return this.#others.find(({ past }) => past.memberId === this.#sick.endpoint.forwardingPeer);
  }

  async #awaitForwarding(): Promise<void> {
    const { client } = this.#parts;
    this.#sick.endpoint.forwardingPeer = null;
    const endMs = client.now() + RECOVERY_MS;
    while (this.#forwardingPeer() === undefined && client.now() < endMs) await client.sleep(100);
  }

  /** Without this, two short troubles could add up to a long time without a quorum. */
  async #awaitQuorum(): Promise<void> {
    const { client, workload } = this.#parts;
    for (const member of this.#others)
      while ((await workload.requests.put(member, "sick")) === null) await client.sleep(100);
  }

  /** Resolves once the next process has begun. */
  async #takeDown(member: Member): Promise<void> {
    const { client, random } = this.#parts;
    const { endpoint } = member;
    const how = pick(random, ["restart", "kill", "power failure"] as const);
    this.#watches.onProcessEnding(member);
    if (how === "restart") member.restart();
    else member.kill(how === "kill");
    await client.sleep(random.between(0, 2_000));
    // A process can neither stop nor start on a stalled disk. The fault returns while the member catches up, or soon after.
    if (member === this.#sick) this.#heal();
    member.start();
    while (member.endpoint === endpoint || !member.endpoint.isServing) await client.sleep(10);
    await client.sleep(pick(random, [0, 500]));
  }

  async #cut(): Promise<void> {
    const { client, random, world } = this.#parts;
    const forwardingPeer = this.#forwardingPeer() ?? pick(random, this.#others);
    for (const member of pick(random, [[this.#sick], [forwardingPeer], this.#voters]))
      this.#checks.faultsOf(member)["cut off"]?.();
    await client.sleep(pick(random, CUTS_MS));
    world.network.healAll();
  }
}
