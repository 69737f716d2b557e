/**
 * An administrator who makes one ordinary mistake with one member. A member on an empty or older disk must return by itself.
 * If a member exits, the administrator does what its last message says.
 * The mistake follows a calm time, in which every peer has seen the member: docs/recovery.md lists what no peer can know.
 */
import {
  type Member as ApiMember,
  memberAddRequest,
  memberListRequest,
} from "../../../../src/api/gen/cluster.ts";
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import { Cluster as ClusterService, KV } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Client } from "../../../support/history/client.ts";
import { check } from "../../../support/history/violation.ts";
import type { Workload } from "../../../support/history/workload.ts";
import { copyDirectory, Directory } from "../machines/disk.ts";
import { pick } from "../../../support/random.ts";
import type { Member } from "./member.ts";

const MISTAKES = [
  "disk wiped",
  "log directory lost",
  "older copy put back",
  "recent copy put back",
  "copy beside its original",
  "--force-new-cluster left set",
] as const;

/** A peer learns of a run with the next handshake, and saves an applied index five seconds later. */
export const SEEN_MS: Readonly<Record<"run" | "index", number>> = { run: 1_500, index: 7_500 };
/** A member that serves after the faults and is not refused within this time has nothing to fear from its peers. */
const VERDICT_MS = 2_500;
/** After this time the administrator stops a copy that still runs. */
const COPY_MS = 15_000;
const CATCH_UP_MS_MAX = 15_000;
const MISSED_KEY = "serving/missed";
const TIMEOUT_MS = 3_000;

export interface MistakesParts {
  readonly client: Client;
  readonly random: Prng;
  readonly workload: Workload;
  /** Three or more, which have not started yet. */
  readonly members: readonly Member[];
  /** A further machine. */
  readonly spare: Member;
  readonly log: (line: string) => void;
}

export class Mistakes {
  readonly #parts: MistakesParts;
  readonly #mistake: (typeof MISTAKES)[number];
  readonly #victim: Member;
  readonly #others: readonly Member[];
  readonly counts: Map<string, number> = new Map();
  #copy: Directory = new Directory();
  /** The data directory that the member used last, if the administrator still has it. */
  #own: Directory | null = null;
  #making: Promise<void> = Promise.resolve();

  constructor(parts: MistakesParts) {
    const { random, members } = parts;
    this.#parts = parts;
    this.#mistake = pick(random, MISTAKES);
    this.#victim = pick(random, members);
    this.#others = members.filter((member) => member !== this.#victim);
    if (this.#mistake === "--force-new-cluster left set")
      this.#victim.addFlags("--force-new-cluster");
  }

  /** Runs before the faults. The mistake is made while they occur. */
  async prepare(): Promise<void> {
    const { client, members, workload } = this.#parts;
    const victim = this.#victim;
    for (const member of members) await workload.untilServing(member);
    this.#copy = copyDirectory(victim.dataDirectory);
    if (this.#mistake === "older copy put back") {
      victim.kill(true);
      victim.start();
    }
    await workload.untilServing(victim);
    await client.sleep(this.#mistake === "recent copy put back" ? SEEN_MS.index : SEEN_MS.run);
    this.#making = this.#make();
  }

  /** Runs after the faults. Afterwards all members must serve. */
  async finish(): Promise<void> {
    const { client, spare } = this.#parts;
    const victim = this.#victim;
    await this.#making;
    // A copy that has begun to rebuild itself is not refused until a leader other than its original has sent it a snapshot.
    for (let ms = 0; spare.hasJoined && spare.refusal === null && ms < COPY_MS; ms += 100)
      await client.sleep(100);
    if (spare.refusal !== null) this.#count("copy refused");
    spare.leave();
    if (await this.#isAccepted()) return;
    this.#count("forgetful member refused");
    if (this.#own !== null) {
      victim.swapDataDirectory(this.#own);
      this.#count("own disk put back");
      if (await this.#isAccepted()) return;
      // The last release rebuilds a recent copy, which may then have run in the member's place.
      const mayBeOutdated = this.#isMixed && this.#mistake === "recent copy put back";
      check(mayBeOutdated, "a member starts on the disk that it used last", () => victim.name);
    }
    await this.#replace();
  }

  get #isMixed(): boolean {
    return this.#parts.members.some(({ hasRunRelease }) => hasRunRelease);
  }

  async #make(): Promise<void> {
    const { client, random, spare, workload } = this.#parts;
    const victim = this.#victim;
    const others = this.#others;
    await client.sleep(random.between(0, 300));
    this.#count(this.#mistake);
    this.#parts.log(`mistake with ${victim.name}: ${this.#mistake}`);
    if (this.#mistake === "copy beside its original") {
      // The original is outdated if it is down for long enough that the copy takes its place.
      victim.mayBeRefused = spare.mayBeRefused = true;
      spare.swapDataDirectory(copyDirectory(victim.dataDirectory));
      spare.join(`${spare.name}=${spare.peerUrl}`, "new");
      return;
    }
    // Some members are down for maintenance and miss writes. Then the others reboot, and take longer to return.
    const lagging = others.slice(0, random.chance(0.8) ? others.length / 2 : 0);
    for (const member of lagging) member.kill(random.chance(0.5));
    await client.sleep(random.between(200, 1_500));
    const isWritten = (await workload.requests.put(victim, MISSED_KEY)) !== null;
    const rebooting = random.chance(0.7) ? others.slice(lagging.length) : [];
    for (const member of [victim, ...rebooting]) member.kill(random.chance(0.5));
    this.#spoilDisk();
    for (const member of [victim, ...lagging]) member.start();
    await client.sleep(random.between(1_000, 4_000));
    const found = await client.call(
      lagging[0] ?? victim,
      KV.range,
      rangeRequest({ key: Buffer.from(MISSED_KEY) }),
      100,
    );
    const isLost = isWritten && found.kind === "ok" && found.response.kvs.length === 0;
    check(
      !isLost,
      "an acknowledged write is never lost",
      () => `${this.#mistake} on ${victim.name}`,
    );
    for (const member of rebooting) member.start();
  }

  #spoilDisk(): void {
    const mistake = this.#mistake;
    const victim = this.#victim;
    if (mistake === "--force-new-cluster left set") return;
    let wrong = mistake === "disk wiped" ? new Directory() : this.#copy;
    if (mistake === "log directory lost") {
      wrong = copyDirectory(victim.dataDirectory);
      (wrong.entries.get("member") as Directory).entries.delete("wal");
    }
    victim.mayBeRefused = mistake === "log directory lost";
    const own = victim.swapDataDirectory(wrong);
    if (this.#parts.random.chance(0.6)) this.#own = own;
  }

  /** Starts the member, and waits until it serves or is refused. */
  async #isAccepted(): Promise<boolean> {
    const { client, workload } = this.#parts;
    const victim = this.#victim;
    victim.refusal = null;
    victim.start();
    let servesForMs: number | null = null;
    void workload.untilServing(victim).then(() => (servesForMs = 0));
    const untilMs = client.now() + CATCH_UP_MS_MAX;
    while (victim.refusal === null && (servesForMs ?? 0) < VERDICT_MS) {
      if (servesForMs === null && client.now() > untilMs) {
        // Members of the last release reject one that has forgotten.
        check(this.#isMixed, "a member that has forgotten catches up", () => victim.name);
        return false;
      }
      await client.sleep(100);
      if (servesForMs !== null) servesForMs += 100;
    }
    return victim.refusal === null;
  }

  /** Removes the member, adds one with the same URL, empties the data directory, and joins. */
  async #replace(): Promise<void> {
    const { client, members, random } = this.#parts;
    const victim = this.#victim;
    const asked = (): Member => pick(random, this.#others);
    victim.leave();
    for (let listed = await this.#find(); listed !== null; listed = await this.#find())
      await client.call(asked(), ClusterService.memberRemove, { id: listed.id }, TIMEOUT_MS);
    const request = memberAddRequest({ peerUrls: [victim.peerUrl] });
    while ((await this.#find()) === null)
      await client.call(asked(), ClusterService.memberAdd, request, TIMEOUT_MS);
    victim.swapDataDirectory(new Directory());
    victim.hasLeft = victim.mayBeRefused = false;
    victim.join(members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(","), "existing");
    this.#count("forgetful member replaced");
  }

  /** The entry with the member's URL, after a pause. */
  async #find(): Promise<ApiMember | null> {
    const { client, random } = this.#parts;
    const request = memberListRequest({ linearizable: true });
    for (;;) {
      await client.sleep(500);
      const asked = pick(random, this.#others);
      const answer = await client.call(asked, ClusterService.memberList, request, TIMEOUT_MS);
      if (answer.kind === "error") continue;
      const { peerUrl } = this.#victim;
      return answer.response.members.find(({ peerUrls }) => peerUrls.includes(peerUrl)) ?? null;
    }
  }

  #count(name: string): void {
    this.counts.set(name, 1);
  }
}
