/**
 * The clusters that follow the first one: a standby, and in some runs a second standby and a read replica. When the clients have
 * ended, a standby takes over. Then one cluster takes writes, and no other answers a linearizable read.
 */
import { FOLLOW_ERRORS } from "../../../../src/api/follow-errors.ts";
import { deleteRangeRequest, putRequest, rangeRequest } from "../../../../src/api/gen/kv.ts";
import { leaseGrantRequest } from "../../../../src/api/gen/lease.ts";
import { Follow, KV, Lease, Watch } from "../../../../src/api/gen/methods.ts";
import { watchCreateRequest } from "../../../../src/api/gen/watch.ts";
import { bytes } from "../../../support/history/requests.ts";
import { check } from "../../../support/history/violation.ts";
import { exponential, pick } from "../../../support/random.ts";
import {
  FollowingCluster,
  type FollowingParts,
  MEMBERS_MAX,
  TIMEOUT_MS,
  urlsOf,
} from "./following-cluster.ts";
import type { Member } from "./member.ts";

/** The numbers of their members begin here. */
const NUMBER = 100;
/** The steps of a switch are some milliseconds apart. */
const STEP_MS = [1, 10, 50];
const ONE_WRITER = "one of two clusters takes writes";
const REFUSALS: ReadonlySet<string> = new Set([
  FOLLOW_ERRORS.frozen.text,
  FOLLOW_ERRORS.following.text,
]);

export class Standby {
  readonly #parts: FollowingParts;
  readonly #standbys: readonly FollowingCluster[];
  /** With the replica. */
  readonly #all: readonly FollowingCluster[];
  /** The standby that has taken over; the first until then. */
  #successor: FollowingCluster;
  #switches = 0;
  #interrupted = 0;
  #promotions = 0;

  constructor(parts: FollowingParts) {
    this.#parts = parts;
    const { random, settings } = parts;
    const create = (name: string, at: number): FollowingCluster =>
      new FollowingCluster(
        { ...parts, random: random.fork(name) },
        name,
        NUMBER + at * MEMBERS_MAX,
      );
    this.#successor = create("standby", 0);
    const second = settings.has("secondStandby") ? [create("second standby", 1)] : [];
    this.#standbys = [this.#successor, ...second];
    this.#all = [...this.#standbys, ...(settings.has("replica") ? [create("replica", 2)] : [])];
  }

  /** After `takeOver`, those of the cluster that takes writes. */
  get members(): readonly Member[] {
    return this.#successor.members;
  }

  get counts(): readonly (readonly [string, number])[] {
    return [
      ...this.#all.flatMap(({ counts }) => counts),
      ["standby took over", this.#switches],
      ["standby killed while it switched", this.#interrupted],
      ["standby promoted", this.#promotions],
    ];
  }

  async run(isOver: () => boolean): Promise<void> {
    await Promise.all(this.#all.map((cluster) => cluster.run(isOver)));
  }

  /** No more faults. */
  heal(): void {
    for (const cluster of this.#all) cluster.heal();
  }

  /** Waits until all have everything, compares the data, and lets a standby take over. `last` is the newest revision. */
  async takeOver(last: number): Promise<void> {
    await Promise.all(this.#all.map((cluster) => cluster.catchUp(last)));
    if (this.#parts.random.chance(0.3)) await this.#endByPromotion(last);
    else await this.#endBySwitch();
    for (const cluster of this.#all) {
      if (cluster === this.#successor) continue;
      await this.#assertRefuses(cluster.one());
      await this.#assertNoRead(cluster);
    }
  }

  async #endBySwitch(): Promise<void> {
    const { client, history, random, sources } = this.#parts;
    const took: FollowingCluster[] = [];
    await Promise.all(this.#standbys.map((standby) => this.#switch(standby, took)));
    check(took.length === 1, ONE_WRITER, () => `${took.length} standbys have taken over`);
    this.#successor = took[0] as FollowingCluster;
    const revision = (await this.#put(this.#successor.one(), "taken")) - 1;
    // A lease may have expired in the first cluster since the clients have ended.
    const ended = await this.#endedRevision();
    while (history.last < ended) await client.sleep(10);
    check(
      ended === history.last && revision >= ended,
      "a standby takes over with the last revision",
      () => {
        return `${ended} instead of ${history.last}, and it writes after ${revision}`;
      },
    );
    await this.#assertRefuses(pick(random, sources));
    this.#switches++;
  }

  /** Tries until a standby has taken over, and once more if that is the other one. Adds `standby` to `took` if it has. */
  async #switch(standby: FollowingCluster, took: FollowingCluster[]): Promise<void> {
    const { client, random } = this.#parts;
    if (random.chance(0.3)) void this.#interrupt(standby);
    for (let isLast = false; !isLast;) {
      await client.sleep(exponential(random, pick(random, STEP_MS)));
      isLast = took.length > 0;
      const answer = await client.call(
        standby.one(),
        Follow.switch,
        { maxFreezeMs: 0 },
        TIMEOUT_MS,
      );
      // The answer may have been lost.
      if (answer.kind === "ok" || (await standby.hasTakenOver())) {
        took.push(standby);
        return;
      }
      await client.sleep(200);
    }
  }

  /** Kills all members of a standby, perhaps between two steps of its switch. */
  async #interrupt({ members }: FollowingCluster): Promise<void> {
    const { client, random } = this.#parts;
    await client.sleep(exponential(random, pick(random, STEP_MS)));
    for (const member of members) member.kill(random.chance(0.5));
    this.#interrupted++;
    await client.sleep(exponential(random, 500));
    for (const member of members) member.start();
  }

  async #endedRevision(): Promise<number> {
    for (;;) {
      const revision = (await this.#successor.status())?.follow?.endedRevision;
      if (revision !== undefined) return revision;
      await this.#parts.client.sleep(100);
    }
  }

  /** The first cluster is down, or is only taken for lost. In the end it is frozen, whether it knows its standby or not. */
  async #endByPromotion(last: number): Promise<void> {
    const { client, random, settings, sources } = this.#parts;
    const standby = this.#successor;
    const isDown = random.chance(0.5);
    if (isDown) for (const source of sources) source.kill(random.chance(0.5));
    for (;;) {
      const answer = await client.call(standby.one(), Follow.promote, {}, TIMEOUT_MS);
      if (answer.kind === "ok" || (await standby.hasTakenOver())) break;
      await client.sleep(200);
    }
    // Every member takes writes now, even one that has not heard of the promotion yet.
    const puts = standby.members.map((member) => this.#put(member, "taken"));
    const grants = standby.members.map((member) => this.#assertGrants(member));
    const [revisions] = await Promise.all([Promise.all(puts), Promise.all(grants)]);
    const taken = Math.min(...revisions);
    // An archive holds one history, so the first cluster writes no more in runs that have one. It may also be frozen by now.
    const mayWrite = !isDown && !settings.has("archive");
    const outcome = mayWrite ? await this.#tryPut(pick(random, sources), "lost") : null;
    const lost = typeof outcome === "number" ? outcome : last + 1;
    check(taken > lost && (await this.#isCompacted(lost + 1)), "a revision has one meaning", () => {
      return `the first cluster wrote revision ${lost}, and the promoted one ${taken}`;
    });
    if (isDown) await this.#bringBack();
    while (!(await this.#isFrozen(pick(random, sources)))) await client.sleep(100);
    await this.#put(standby.one(), "still taken");
    this.#promotions++;
  }

  /** Starts the first cluster. If it knows its standby, it acknowledges no write at all. */
  async #bringBack(): Promise<void> {
    const { random, settings, sources } = this.#parts;
    const knowsStandby = random.chance(0.5);
    for (const source of sources) {
      if (knowsStandby) source.addFlags(`--follow-endpoints=${urlsOf(this.#successor.members)}`);
      source.start();
    }
    if (knowsStandby && !settings.has("archive"))
      await Promise.all(sources.map((source) => this.#assertRefuses(source)));
  }

  /** Whether a watch that resumes at the successor with this revision is told that it cannot. */
  async #isCompacted(startRevision: number): Promise<boolean> {
    const value = watchCreateRequest({ key: bytes("taken"), startRevision });
    const request = { requestUnion: { kind: "createRequest" as const, value } };
    for (;;) {
      const { promise, resolve } = Promise.withResolvers<boolean | null>();
      const call = this.#parts.client.stream(this.#successor.one(), Watch.watch, request, {
        onMessage: ({ created, compactRevision }) => {
          if (!created) resolve(compactRevision > 0);
        },
        onEnd: () => resolve(null),
      });
      const isCompacted = await promise;
      call.cancel();
      if (isCompacted !== null) return isCompacted;
      await this.#parts.client.sleep(100);
    }
  }

  async #isFrozen(member: Member): Promise<boolean> {
    // Changes nothing where it is not refused.
    const request = deleteRangeRequest({ key: bytes("none") });
    const answer = await this.#parts.client.call(member, KV.deleteRange, request, TIMEOUT_MS);
    return answer.kind === "error" && answer.text === FOLLOW_ERRORS.frozen.text;
  }

  /** The successor has acknowledged a write that `cluster` never gets. */
  async #assertNoRead(cluster: FollowingCluster): Promise<void> {
    const { client } = this.#parts;
    const request = rangeRequest({ key: bytes("taken") });
    for (;;) {
      const member = cluster.one();
      const answer = await client.call(member, KV.range, request, TIMEOUT_MS);
      check(
        answer.kind === "error",
        "a linearizable read of a replica is never stale",
        () => member.name,
      );
      if (answer.text === FOLLOW_ERRORS.sourceFrozen.text) return;
      await client.sleep(100);
    }
  }

  /** Resolves with the revision of the write. */
  async #put(to: Member, key: string): Promise<number> {
    const outcome = await this.#tryPut(to, key);
    check(typeof outcome === "number", ONE_WRITER, () => `${to.name}: ${outcome}`);
    return outcome;
  }

  /** A member admits a write of keys and any other command in different places. */
  async #assertGrants(to: Member): Promise<void> {
    const request = leaseGrantRequest({ ttl: 60 });
    const answer = await this.#parts.client.call(to, Lease.leaseGrant, request, TIMEOUT_MS);
    const isRefused = answer.kind === "error" && REFUSALS.has(answer.text);
    check(!isRefused, ONE_WRITER, () => `${to.name} grants no lease`);
  }

  async #assertRefuses(to: Member): Promise<void> {
    const outcome = await this.#tryPut(to, "late");
    check(typeof outcome === "string", ONE_WRITER, () => `${to.name} wrote revision ${outcome}`);
  }

  /** Repeats a put until its outcome is final. Resolves with its revision, or with the text of the error. */
  async #tryPut(to: Member, key: string): Promise<number | string> {
    const { client, history, sources } = this.#parts;
    for (let attempt = 0; ; attempt++) {
      const value = attempt === 0 ? key : `${key} ${attempt}`;
      // The watchers of the first cluster report what is written there.
      if (sources.includes(to)) history.begin(`put ${value}`, client.now(), { values: [value] });
      const request = putRequest({ key: bytes(key), value: bytes(value) });
      const answer = await client.call(to, KV.put, request, TIMEOUT_MS);
      if (answer.kind === "ok") return answer.response.header?.revision ?? 0;
      if (REFUSALS.has(answer.text)) return answer.text;
      await client.sleep(100);
    }
  }
}
