/**
 * One member's data becomes wrong, while members fall behind, lose their stores, and copy each other in a random order. The right
 * data must stay on some disk. In the end, either all members serve it, or the alarm CORRUPT or a split calls a person. A member
 * that was outvoted serves nothing until its store is replaced.
 */
import { putRequest, rangeRequest } from "../../../../src/api/gen/kv.ts";
import { alarmRequest, AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { KV, Maintenance } from "../../../../src/api/gen/methods.ts";
import { bytes, prefixRange } from "../../../support/history/requests.ts";
import { check } from "../../../support/history/violation.ts";
import { pick } from "../../../support/random.ts";
import { KeptWrites, valueOf } from "./kept-writes.ts";
import { HEALTHY_STAYS, type Member, OUTVOTED_LINE } from "./member.ts";
import type { ResetsParts } from "./resets.ts";
import { NO_REPAIR } from "./settings.ts";

export const NOT_SILENT = "wrong data never wins unnoticed";
export const FENCED = "an outvoted member serves no data";
const NO_ALARM = "the default comparison raises no alarm";
const HEALS = "a cluster without a conflict heals without a person";
/** What a leader logs when it has a member rebuilt, and what that member logs. */
const OUTVOTED = /divergent member is being rebuilt|until it is rebuilt.*the members differ/;
const SPLIT = "no majority shows which data is right";
const REPLACED = /rebuilding this member|a snapshot has replaced the outvoted store/;
const PREFIX = "kept/";
const TIMEOUT_MS = 1_000;
const HEALING_MS_MAX = 60_000;
const RETRY_MS = 300;
/** Together they fill more than two files of the log. */
const BULK = { count: 10, value: Buffer.alloc(60_000) };

export class Differences {
  readonly #parts: ResetsParts;
  readonly #kept: KeptWrites;
  #writes = 0;
  #hasLostData = false;
  /** Whether anything has happened that can leave the right data without a majority of witnesses. */
  #isDisturbed = false;
  #hasSplit = false;
  #isOver = false;
  /** The first verdict against the right data. It fails the run only at the end, so that its consequences are checked too. */
  #wrongVerdict: string | null = null;
  /** The members that still have the store with which they were outvoted. */
  readonly #outvoted = new Set<Member>();

  constructor(parts: ResetsParts) {
    this.#parts = parts;
    const kept = new KeptWrites(parts.members);
    this.#kept = kept;
    for (const member of parts.members) {
      member.machine.world.invariant = () => kept.check();
      member.mayBeOutvoted = true;
      member.onLine = (line) => this.#onLine(member, line);
    }
  }

  #onLine(member: Member, line: string): void {
    this.#kept.isDifferenceKnown ||= OUTVOTED.test(line);
    this.#hasSplit ||= line.includes(SPLIT);
    if (REPLACED.test(line)) this.#outvoted.delete(member);
    if (!OUTVOTED_LINE.test(line)) return;
    this.#outvoted.add(member);
    if (!this.#kept.isWrong(member)) this.#wrongVerdict ??= `${member.name} ${line}`;
  }

  /** Keeps asking the outvoted members for their data, whatever else happens to them. */
  async #readOutvoted(): Promise<void> {
    const { client } = this.#parts;
    const request = rangeRequest({ ...prefixRange(PREFIX), serializable: true });
    for (; !this.#isOver; await client.sleep(RETRY_MS / 3)) {
      for (const member of Array.from(this.#outvoted)) {
        const { kind } = await client.call(member, KV.range, request, RETRY_MS);
        check(kind !== "ok" || !this.#outvoted.has(member), FENCED, () => member.name);
        this.#parts.faults.counts.set("outvoted member asked for data", 1);
      }
    }
  }

  async run(): Promise<void> {
    await Promise.all([this.#readOutvoted(), this.#play().finally(() => (this.#isOver = true))]);
    check(this.#wrongVerdict === null, HEALTHY_STAYS, () => this.#wrongVerdict ?? "");
  }

  async #play(): Promise<void> {
    const { client, faults, members, random } = this.#parts;
    await this.#heal();
    // A member that stops flushes its store.
    for (const member of members) member.restart();
    await client.sleep(2 * TIMEOUT_MS);
    await this.#heal();
    const steps = random.between(2, 8);
    // In some runs, these steps never come.
    const [changeAt, faultsAt] = [random.between(0, steps + 1), random.between(0, 2 * steps)];
    for (let step = 0; step < steps; step++) {
      if (step === faultsAt) {
        this.#isDisturbed = true;
        faults.start();
      }
      if (step === changeAt) this.#change(pick(random, members));
      else await this.#step(pick(random, members));
      await client.sleep(pick(random, [0, 300, 3_000]) * random.next());
      await Promise.all(members.map((member) => this.#write(member)));
      await this.#hasAlarm();
    }
    faults.stop();
    for (const member of members) member.start();
    if (!this.#repairs) await this.#repairByHand();
    await this.#heal();
  }

  get #repairs(): boolean {
    return this.#parts.members.every(({ args }) => !args.includes(NO_REPAIR));
  }

  /** Lets the members compare, crashes the outvoted ones, and then takes the way out that they name. */
  async #repairByHand(): Promise<void> {
    const { client, members, random } = this.#parts;
    await client.sleep(10 * TIMEOUT_MS);
    for (const member of Array.from(this.#outvoted)) {
      member.kill(random.chance(0.5));
      member.start();
    }
    await client.sleep(3 * TIMEOUT_MS);
    for (const member of members) {
      member.addFlags("--corruption-repair");
      member.restart();
    }
    await client.sleep(2 * TIMEOUT_MS);
  }

  #change(member: Member): void {
    if (!this.#kept.change(member)) return;
    this.#count("data of a member changed", member);
    for (const each of this.#parts.members) each.expectRebuild();
    // It would serve the right value from its cache.
    member.kill(true);
    member.start();
  }

  async #step(member: Member): Promise<void> {
    const { members, random } = this.#parts;
    const kind = pick(random, ["behind", "behind", "return", "return", "damage", "lead"] as const);
    if (kind === "return") for (const each of members) each.start();
    else if (kind === "lead") await this.#lead(member);
    else if (kind === "behind") await this.#leaveBehind(member);
    else if (!this.#hasLostData && this.#repairs) {
      this.#hasLostData = this.#isDisturbed = true;
      this.#count("data lost beside comparisons", member);
      this.#kept.giveUp(member);
      member.expectRebuild();
      if (random.chance(0.5)) member.damageLog("bit");
      else member.loseStore();
      member.start();
    }
  }

  /** Stops the member, and lets the others release the log that it needs. */
  async #leaveBehind(member: Member): Promise<void> {
    const { client, members, random } = this.#parts;
    const others = members.filter((each) => each !== member);
    this.#isDisturbed = true;
    for (const other of others) other.start();
    member.kill(random.chance(0.5));
    await client.sleep(2 * TIMEOUT_MS);
    const request = putRequest({ key: bytes("bulk"), value: BULK.value });
    for (let left = BULK.count; left > 0; left--)
      await client.call(pick(random, others), KV.put, request, TIMEOUT_MS);
    for (const other of others) other.restart();
    await client.sleep(2 * TIMEOUT_MS);
  }

  async #lead({ past }: Member): Promise<void> {
    const { client, members } = this.#parts;
    const request = { targetId: past.memberId };
    // Only the leader accepts the request.
    for (const asked of members) await client.call(asked, Maintenance.moveLeader, request, 500);
  }

  /** Waits until every member takes a write and serves the right data, or until a person is called for a reason. */
  async #heal(): Promise<void> {
    const { client, members } = this.#parts;
    let [silent, wrong]: (readonly Member[])[] = [members, []];
    for (const untilMs = client.now() + HEALING_MS_MAX; client.now() < untilMs;) {
      if ((await this.#hasAlarm()) || this.#hasSplit) {
        check(this.#kept.changed !== null && this.#isDisturbed, HEALS, () => "a person is called");
        this.#count("difference left to a person", null);
        return;
      }
      const states = await Promise.all(members.map((member) => this.#stateOf(member)));
      silent = members.filter((_, at) => states[at] === "silent");
      wrong = members.filter((_, at) => states[at] === "wrong");
      if (silent.length + wrong.length === 0) {
        const { changed, acknowledged } = this.#kept;
        if (changed !== null)
          this.#count(
            acknowledged.has(changed) ? "difference repaired" : "difference unseen",
            null,
          );
        return;
      }
      await client.sleep(RETRY_MS);
    }
    // Snapshots have reached every member before a comparison did, and the right data is only in a store that is set aside.
    if (wrong.length === members.length && !this.#kept.isDifferenceKnown)
      return this.#count("difference unseen", null);
    check(wrong.length === 0, NOT_SILENT, () => wrong.map(({ name }) => name).join(", "));
    check(false, HEALS, () => `not ${silent.map(({ name }) => name).join(", ")}`);
  }

  async #stateOf(member: Member): Promise<"right" | "wrong" | "silent"> {
    if (!(await this.#write(member))) return "silent";
    const expected = [...this.#kept.acknowledged];
    const request = rangeRequest(prefixRange(PREFIX));
    const answer = await this.#parts.client.call(member, KV.range, request, TIMEOUT_MS);
    if (answer.kind === "error") return "silent";
    const found = new Set(answer.response.kvs.map(({ value }) => Buffer.from(value).toString()));
    return expected.every((write) => found.has(valueOf(write))) ? "right" : "wrong";
  }

  async #write(member: Member): Promise<boolean> {
    const write = this.#writes++;
    const request = putRequest({ key: bytes(`${PREFIX}${write}`), value: bytes(valueOf(write)) });
    const { kind } = await this.#parts.client.call(member, KV.put, request, TIMEOUT_MS);
    if (kind === "ok") this.#kept.acknowledged.add(write);
    return kind === "ok";
  }

  async #hasAlarm(): Promise<boolean> {
    const { client, members, random } = this.#parts;
    const asked = pick(random, members);
    const answer = await client.call(asked, Maintenance.alarm, alarmRequest({}), TIMEOUT_MS);
    const alarms = answer.kind === "ok" ? answer.response.alarms : [];
    const isRaised = alarms.some(({ alarm }) => alarm === AlarmType.corrupt);
    const mayRaise = asked.args.some((flag) => flag.startsWith("--corrupt-check-time"));
    check(mayRaise || !isRaised, NO_ALARM, () => asked.name);
    this.#kept.isDifferenceKnown ||= isRaised;
    return isRaised;
  }

  #count(name: string, member: Member | null): void {
    this.#parts.log(member === null ? name : `${name}: ${member.name}`);
    this.#parts.faults.counts.set(name, 1);
  }
}
