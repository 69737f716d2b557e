/**
 * An administrator who gives several members other disks. A serving majority must keep serving, and a cluster whose disks
 * together have every acknowledged write must return with all of them. Members of the last release may exit instead, but not lose
 * a write.
 */
import { Maintenance } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Client } from "../../../support/history/client.ts";
import { check } from "../../../support/history/violation.ts";
import { copyDirectory, Directory } from "../machines/disk.ts";
import { pick } from "../../../support/random.ts";
import type { Faults } from "./faults.ts";
import { Ledger } from "./ledger.ts";
import type { Member } from "./member.ts";
import { SEEN_MS } from "./mistakes.ts";
import { readSnapshot } from "./snapshots.ts";

const MAJORITY_RESETS = [
  "majority emptied",
  "majority from cold copies",
  "majority restored again",
  "majority reuses a term",
] as const;
type MajorityReset = (typeof MAJORITY_RESETS)[number];

const CALM = "a calm cluster serves";
const KEEPS_SERVING = "a serving majority keeps serving";
const RETURNS = "a cluster whose disks have every write returns";
const NOT_LOST = "an acknowledged write is never lost";
const KEPT_OUT = "a member with another history serves no data";
const INTACT = "a member that is kept out keeps its data";

const SERVING_MS_MAX = 20_000;
/** Enough for one election. */
const PAUSE_MS_MAX = 4_000;
/** Members that can reach each other have compared their disks after this time. */
const MEETING_MS = 3_000;
const RETRY_MS = 200;

export interface ResetsParts {
  readonly client: Client;
  readonly random: Prng;
  /** Three or more, which have just started. */
  readonly members: readonly Member[];
  /** Not started yet. Counts the scenarios too. */
  readonly faults: Faults;
  readonly faultsMs: number;
  readonly log: (line: string) => void;
}

export class Resets {
  readonly #parts: ResetsParts;
  /** In random order. */
  readonly #members: readonly Member[];
  #ledger: Ledger;

  constructor(parts: ResetsParts) {
    const { client, members, random } = parts;
    this.#parts = parts;
    const first = random.between(0, members.length);
    this.#members = [...members.slice(first), ...members.slice(0, first)];
    this.#ledger = new Ledger(client, "first");
  }

  async run(): Promise<void> {
    const { random } = this.#parts;
    await this.#work(this.#members);
    const choice = random.next();
    if (choice < 0.55) await this.#resetMajority(pick(random, MAJORITY_RESETS));
    else if (choice < 0.85) await this.#restoreVolumes();
    else await this.#emptyInTurn();
  }

  /** While a minority is off, the others are set up again and take writes. Then the minority returns with its old disks. */
  async #resetMajority(how: MajorityReset): Promise<void> {
    const { client, random } = this.#parts;
    const all = this.#members;
    this.#count(how);
    const old = all.slice(0, random.between(1, (all.length + 1) / 2));
    const majority = all.slice(old.length);
    const reset = await this.#backUp(how);
    const second =
      how === "majority emptied" ? new Ledger(client, "second") : this.#ledger.fork("second");
    const elections = how === "majority reuses a term" ? 1 : pick(random, [0, 0, 1, 3]);
    for (let left = elections; left > 0; left--) await this.#moveLeader(all);
    await this.#work(all);
    await client.sleep(SEEN_MS.run);
    this.#stop(all);
    const first = this.#ledger;
    this.#ledger = second;
    await reset(majority);
    await this.#work(majority);
    if (random.chance(0.3)) await this.#moveLeader(majority);

    this.#start(old);
    // The last release cannot tell two histories with the same terms apart.
    const judged = all.some(({ hasRunRelease }) => hasRunRelease) ? [] : old;
    for (const untilMs = client.now() + MEETING_MS; client.now() < untilMs;) {
      await this.#expect(KEEPS_SERVING, majority, PAUSE_MS_MAX);
      for (const member of judged) void second.read(member, KEPT_OUT);
      await client.sleep(RETRY_MS);
    }
    for (const member of judged) await second.read(member, KEPT_OUT, true);
    await this.#strain(KEEPS_SERVING, majority, [...majority, ...judged]);
    if (judged.length > 0) await this.#salvage(pick(random, judged), first);
  }

  /** The returned function starts members from the backup. */
  async #backUp(how: MajorityReset): Promise<(members: readonly Member[]) => Promise<void>> {
    const { client, random } = this.#parts;
    const all = this.#members;
    if (how === "majority restored again") {
      const file = await readSnapshot(client, pick(random, all));
      check(file !== null, CALM, () => "no snapshot");
      const initialCluster = all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
      const restore = async (members: readonly Member[]): Promise<void> => {
        for (const member of members) member.swapDataDirectory(new Directory());
        for (const member of members) await member.restore(file, { initialCluster });
      };
      await restore(all);
      return restore;
    }
    if (how === "majority from cold copies") this.#stop(all);
    const copied = how === "majority emptied" ? [] : all;
    const copies = new Map(copied.map((member) => [member, copyDirectory(member.dataDirectory)]));
    this.#start(all);
    return async (members) => {
      for (const member of members) member.swapDataDirectory(copies.get(member) ?? new Directory());
      this.#start(members);
    };
  }

  /** Forces a new cluster from the disk of a member that was kept out. */
  async #salvage(member: Member, ledger: Ledger): Promise<void> {
    this.#stop(this.#members);
    member.addFlags("--force-new-cluster");
    member.start();
    const isRead = await this.#retry(SERVING_MS_MAX, () => ledger.read(member, INTACT));
    check(isRead, INTACT, () => `${member.name} does not serve as a new cluster`);
  }

  /** All members return from volume snapshots of different times. Some may have none. */
  async #restoreVolumes(): Promise<void> {
    const { client, random } = this.#parts;
    const all = this.#members;
    this.#count("volumes of different times");
    const copies = new Map<Member, Directory>();
    for (const member of all.slice(1)) {
      copies.set(
        member,
        random.chance(0.2) ? new Directory() : copyDirectory(member.dataDirectory),
      );
      if (random.chance(0.3)) continue;
      if (random.chance(0.3)) await this.#moveLeader(all);
      if (random.chance(0.3)) this.#restart([pick(random, all)]);
      await this.#work(all);
      await client.sleep(pick(random, [0, 0, SEEN_MS.run, SEEN_MS.index]));
    }
    await this.#work(all);
    // Before the newest disk has recorded that the others were further, they pass for members that lag.
    await client.sleep(SEEN_MS.index);
    await this.#work(all);
    this.#stop(all);
    for (const [member, copy] of copies) member.swapDataDirectory(copy);
    // The newest disk starts first. Without it, the others could become a serving majority.
    const pauseMs = pick(random, [0, 300, 3_000]);
    for (const member of all) {
      this.#start([member]);
      await client.sleep(pauseMs * (0.5 + random.next()));
    }
    await this.#expect(RETURNS, all);
    await this.#expectVotes();
    await this.#strain(RETURNS, all, all);
  }

  /** Each machine in turn is stopped, emptied and started. */
  async #emptyInTurn(): Promise<void> {
    const { client, random } = this.#parts;
    const all = this.#members;
    this.#count("members emptied in turn");
    await client.sleep(SEEN_MS.run);
    const isPatient = random.chance(0.4) && !all.some(({ hasRunRelease }) => hasRunRelease);
    if (!isPatient) this.#ledger = new Ledger(client, "second");
    // A member that is off until its turn cannot help the others to catch up.
    if (!isPatient && random.chance(0.6)) this.#stop(all.slice(-1));
    for (const member of all) {
      member.swapDataDirectory(new Directory());
      this.#start([member]);
      if (isPatient) await this.#expect(RETURNS, all);
      await client.sleep(random.between(SEEN_MS.run, 4_000));
    }
    await this.#expect("a cluster that was emptied in turn forms", all);
    await this.#expectVotes();
    await this.#strain(RETURNS, all, all);
  }

  /** Any majority is enough again. */
  async #expectVotes(): Promise<void> {
    const { client, random } = this.#parts;
    const all = this.#members;
    if (all.some(({ hasRunRelease }) => hasRunRelease)) return;
    await client.sleep(MEETING_MS);
    const off = all.slice(random.between(0, all.length)).slice(0, all.length / 2);
    this.#stop(off);
    const others = all.filter((member) => !off.includes(member));
    await this.#expect("a member that has caught up votes again", others);
    this.#start(off);
  }

  /** Clients use the members `asked` during random faults. Afterwards, those of `serving` must serve. */
  async #strain(
    claim: string,
    serving: readonly Member[],
    asked: readonly Member[],
  ): Promise<void> {
    const { client, faults, faultsMs, log, random } = this.#parts;
    log("faults begin");
    faults.start();
    const requests: Promise<unknown>[] = [];
    for (const untilMs = client.now() + faultsMs; client.now() < untilMs;) {
      requests.push(this.#ledger.write(pick(random, asked)));
      requests.push(this.#ledger.read(pick(random, asked), NOT_LOST));
      await client.sleep(RETRY_MS);
    }
    faults.stop();
    log("faults end");
    this.#restart(random.chance(0.5) ? this.#members : []);
    this.#start(this.#members);
    await this.#expect(claim, serving);
    // A delayed request must not reach a member that has become a cluster of its own.
    await Promise.all(requests);
  }

  /** Writes a random number of keys, and waits until all of `members` have them. */
  async #work(members: readonly Member[]): Promise<void> {
    const { random } = this.#parts;
    await this.#expect(CALM, members);
    const length = pick(random, [1, 10, 60]);
    await Promise.all(Array.from({ length }, () => this.#ledger.write(pick(random, members))));
    await this.#expect(CALM, members);
  }

  /** One of the members must take a write, and each must answer a linearizable read. */
  async #expect(
    claim: string,
    members: readonly Member[],
    withinMs = SERVING_MS_MAX,
  ): Promise<void> {
    const ledger = this.#ledger;
    const mayFail = claim !== CALM && members.some(({ hasRunRelease }) => hasRunRelease);
    let silent = members;
    const serves = await this.#retry(mayFail ? PAUSE_MS_MAX : withinMs, async () => {
      if (!(await ledger.write(pick(this.#parts.random, members)))) return false;
      const answers = await Promise.all(members.map((member) => ledger.read(member, NOT_LOST)));
      silent = members.filter((_, at) => answers[at] !== true);
      return silent.length === 0;
    });
    check(serves || mayFail, claim, () => {
      return `not ${silent.map(({ name }) => name).join(", ")} within ${withinMs} ms`;
    });
  }

  async #retry(withinMs: number, attempt: () => Promise<boolean>): Promise<boolean> {
    const { client } = this.#parts;
    for (const untilMs = client.now() + withinMs; client.now() < untilMs;) {
      if (await attempt()) return true;
      await client.sleep(RETRY_MS);
    }
    return false;
  }

  /** Begins a new term without a restart. Only the leader accepts the request. */
  async #moveLeader(members: readonly Member[]): Promise<void> {
    const { client } = this.#parts;
    await this.#expect(CALM, members);
    for (const member of members) {
      const status = await client.call(member, Maintenance.status, {}, MEETING_MS);
      if (status.kind === "error") continue;
      const { header, leader } = status.response;
      if (header === null || header.memberId === leader) continue;
      for (const asked of members)
        await client.call(asked, Maintenance.moveLeader, { targetId: header.memberId }, MEETING_MS);
      break;
    }
    await this.#expect(CALM, members);
  }

  #stop(members: readonly Member[]): void {
    for (const member of members) member.kill(this.#parts.random.chance(0.5));
  }

  #start(members: readonly Member[]): void {
    for (const member of members) member.start();
  }

  #restart(members: readonly Member[]): void {
    this.#stop(members);
    this.#start(members);
  }

  #count(name: string): void {
    this.#parts.log(`${name}: ${this.#members.map((member) => member.name).join(", ")}`);
    this.#parts.faults.counts.set(name, 1);
  }
}
