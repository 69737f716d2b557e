/**
 * A member gets a snapshot, and in the middle of it the sender or the receiver hangs for good. Unlike other faults, this one does
 * not end before the cluster must serve: the members that are left are a majority.
 */
import { Maintenance } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Workload } from "../../../support/history/workload.ts";
import type { World } from "../machines/world.ts";
import { pick } from "../../../support/random.ts";
import type { SimulatedClient } from "./client.ts";
import type { Member } from "./member.ts";

/** Time for a few elections and a snapshot. A receiver that waits for its deadline takes longer. */
const SERVING_MS_MAX = 15_000;
/** A member that rebuilds itself hears of no other leader, and asks another peer only after that deadline. */
const REBUILDING_MS_MAX = 50_000;
const TRANSFER_MS_MAX = 5_000;
/** Enough for several files of the log, and for the receiver to acknowledge a part. */
const BULK_KEYS = 40;
const BULK_KEY_BYTES = 24_000;

/** For a scenario that begins when the random faults are over. */
export interface ScenarioParts {
  readonly world: World;
  readonly client: SimulatedClient;
  readonly random: Prng;
  readonly workload: Workload;
  /** All serve. Those of a hung transfer are all voters. */
  readonly members: readonly Member[];
  /** Runs the world until the work is done. Fails with the claim if that takes longer. */
  readonly expect: (claim: string, work: Promise<unknown>, withinMs: number) => Promise<void>;
}

export class HungTransfers {
  readonly #parts: ScenarioParts;

  constructor(parts: ScenarioParts) {
    this.#parts = parts;
  }

  /** Resolves with what has happened, for the statistics. Afterwards all members run and can reach each other. */
  async run(): Promise<readonly string[]> {
    const events: string[] = [];
    const { world, random, members } = this.#parts;
    const receiver = pick(random, members);
    const others = members.filter((member) => member !== receiver);
    const rebuilds = random.chance(0.3);
    receiver.kill(true);
    await this.#within("a living majority serves", SERVING_MS_MAX, this.#fill(others));
    if (rebuilds) receiver.loseStore();
    else await this.#dropLogs(others);
    const leader = await this.#within("a leader is elected", SERVING_MS_MAX, this.#leader(others));
    // A member that rebuilds itself asks the followers first.
    const sender = (rebuilds ? others.find((member) => member !== leader) : null) ?? leader;
    // Of five members another one is down, so that the majority needs the receiver.
    const spare = others.filter((member) => member !== sender && member !== leader);
    if (members.length >= 5) spare.at(-1)?.kill(true);
    const before = storesOf(receiver);
    receiver.start();
    const begins = (): boolean => storesOf(receiver).some((name) => !before.includes(name));
    if (await world.run(TRANSFER_MS_MAX, begins)) {
      await world.run(pick(random, [0.5, 2, 10]) * random.next());
      const victim = pick(random, [sender, sender, receiver, null]);
      if (victim === null) world.network.breakPipes(sender.address, receiver.address);
      else this.#hang(victim);
      const role = victim === sender ? "sender" : "receiver";
      const what = victim === null ? "connection broken" : `${role} hung`;
      events.push(`${what} in a ${rebuilds ? "rebuild" : "snapshot"}`);
      const living = members.filter((member) => member !== victim && member.machine.isRunning);
      const withinMs = rebuilds ? REBUILDING_MS_MAX : SERVING_MS_MAX;
      await this.#within("a living majority serves", withinMs, this.#writeAtEach(living));
    }
    world.network.healAll();
    for (const member of members) {
      member.machine.setStopped(false);
      member.start();
    }
    return events;
  }

  #hang(victim: Member): void {
    const { world, random, members } = this.#parts;
    const how = pick(random, ["stopped", "cut off", "without power"] as const);
    if (how === "stopped") victim.machine.setStopped(true);
    else if (how === "without power") victim.kill(false);
    else {
      for (const { address } of members) {
        world.network.cut(victim.address, address, true);
        world.network.cut(address, victim.address, true);
      }
    }
  }

  async #fill(members: readonly Member[]): Promise<void> {
    const { random } = this.#parts;
    const keys = Array.from({ length: BULK_KEYS }, (_, at) => `bulk/${at}/`.padEnd(BULK_KEY_BYTES));
    for (const key of keys) await this.#write(pick(random, members), key);
  }

  /** A member that stops flushes its store, and then needs the old part of its log no longer. */
  async #dropLogs(members: readonly Member[]): Promise<void> {
    for (const member of members) member.restart();
    await this.#parts.world.run(3_000);
    await this.#within("a living majority serves", SERVING_MS_MAX, this.#writeAtEach(members));
  }

  async #writeAtEach(members: readonly Member[]): Promise<void> {
    await Promise.all(members.map((member) => this.#write(member, `living/${member.name}`)));
  }

  async #write(member: Member, key: string): Promise<void> {
    const { workload, client } = this.#parts;
    while ((await workload.requests.put(member, key)) === null) await client.sleep(100);
  }

  async #leader(members: readonly Member[]): Promise<Member> {
    const { client } = this.#parts;
    for (;;) {
      for (const member of members) {
        const answer = await client.call(member, Maintenance.status, {}, 1_000);
        if (answer.kind === "ok" && answer.response.leader === answer.response.header?.memberId)
          return member;
      }
      await client.sleep(100);
    }
  }

  async #within<Result>(claim: string, withinMs: number, work: Promise<Result>): Promise<Result> {
    await this.#parts.expect(claim, work, withinMs);
    return await work;
  }
}

function filesOf({ machine }: Member): Map<string, unknown> {
  return machine.disk.directory("/data/member", "list").entries;
}

function storesOf(member: Member): readonly string[] {
  return [...filesOf(member).keys()].filter((name) => name.startsWith("store."));
}
