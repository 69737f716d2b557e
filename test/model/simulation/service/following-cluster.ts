/**
 * A cluster that follows the first one, under faults of its own. Whatever it answers must be what the first one had at that
 * revision, and a linearizable answer must not be older than an earlier one of either cluster.
 */
import { FollowState } from "../../../../src/api/gen/command.ts";
import type { FollowStatusResponse } from "../../../../src/api/gen/follow.ts";
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import { hashKvrequest } from "../../../../src/api/gen/maintenance.ts";
import { Follow, KV, Maintenance } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Client } from "../../../support/history/client.ts";
import type { History } from "../../../support/history/history.ts";
import { bytes } from "../../../support/history/requests.ts";
import { areSame, toRow } from "../../../support/history/state.ts";
import { check } from "../../../support/history/violation.ts";
import type { World } from "../machines/world.ts";
import { exponential, pick } from "../../../support/random.ts";
import { Faults } from "./faults.ts";
import type { Member } from "./member.ts";
import type { Settings } from "./settings.ts";
import { readSnapshot } from "./snapshots.ts";

export const MEMBERS_MAX = 30;
export const TIMEOUT_MS = 10_000;
const READ_MS = 300;
const DIVERGES = "a standby has the data of the cluster that it follows";

export interface FollowingParts {
  readonly world: World;
  readonly client: Client;
  readonly random: Prng;
  readonly settings: Settings;
  readonly history: History;
  /** The members of the first cluster. */
  readonly sources: readonly Member[];
  readonly newMember: (number: number, flags: readonly string[]) => Member;
}

export class FollowingCluster {
  readonly #parts: FollowingParts;
  readonly #name: string;
  /** The numbers of its members begin here. */
  readonly #number: number;
  readonly #size: number;
  readonly #faults: Faults;
  members: readonly Member[] = [];
  #created = 0;
  #reads = 0;
  #seeds = 0;

  constructor(parts: FollowingParts, name: string, number: number) {
    this.#name = name;
    this.#number = number;
    this.#parts = parts;
    const { world, random, settings, sources } = parts;
    this.#size = pick(random, [1, 3]);
    const target = {
      world,
      // Its members are clients of the first cluster.
      clientAddress: pick(random, sources).address,
      members: () => this.members,
      votersLeast: this.#size,
    };
    this.#faults = new Faults(target, random.fork("faults"), settings);
  }

  get counts(): readonly (readonly [string, number])[] {
    return [
      ...Array.from(
        this.#faults.counts,
        ([kind, count]) => [`${this.#name}: ${kind}`, count] as const,
      ),
      [`${this.#name} created`, this.#seeds],
      [`${this.#name} read`, this.#reads],
    ];
  }

  async run(isOver: () => boolean): Promise<void> {
    const { client, random, settings } = this.#parts;
    while (!isOver() && !(await this.#create())) await client.sleep(100);
    if (isOver()) return;
    this.#faults.start();
    while (!isOver()) {
      await client.sleep(exponential(random, READ_MS / settings.pace));
      await this.#read(random.chance(0.5));
    }
  }

  /** No more faults. */
  heal(): void {
    this.#faults.stop();
    for (const member of this.members) member.start();
  }

  /** Waits until it has the revision `last`, and compares the data. */
  async catchUp(last: number): Promise<void> {
    const { client } = this.#parts;
    while (this.members.length === 0) if (!(await this.#create())) await client.sleep(100);
    for (;;) {
      const status = await this.status();
      check(status?.follow?.reason === undefined || status.follow.reason === "", DIVERGES, () => {
        return status?.follow?.reason ?? "";
      });
      if (status?.needsSeed === true) {
        for (const member of this.members) member.leave();
        await this.#create();
      } else if ((status?.header?.revision ?? 0) >= last) break;
      await client.sleep(100);
    }
    await this.#read(true);
    await this.#compareHashes(last);
  }

  one(): Member {
    return pick(this.#parts.random, this.members);
  }

  /** Null if it does not answer. */
  async status(): Promise<FollowStatusResponse | null> {
    const answer = await this.#parts.client.call(this.one(), Follow.status, {}, TIMEOUT_MS);
    return answer.kind === "ok" ? answer.response : null;
  }

  /** False if it does not answer. */
  async hasTakenOver(): Promise<boolean> {
    return (await this.status())?.follow?.state === FollowState.off;
  }

  /** Creates the members from a snapshot of the first cluster. Returns false if none could be read. */
  async #create(): Promise<boolean> {
    const { client, random, sources, newMember } = this.#parts;
    const file = await readSnapshot(client, pick(random, sources));
    if (file === null || this.#created >= MEMBERS_MAX) return false;
    const urls = urlsOf(sources);
    const members = Array.from({ length: this.#size }, () =>
      newMember(this.#number + this.#created++, [`--follow-endpoints=${urls}`]),
    );
    const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
    const more = ["--follow=quorate"];
    for (const member of members) await member.restore(file, { initialCluster, more });
    this.members = members;
    this.#seeds++;
    return true;
  }

  async #read(serializable: boolean): Promise<void> {
    const { client, history } = this.#parts;
    const member = this.one();
    const all = { key: bytes("\0"), rangeEnd: bytes("\0"), serializable };
    const beganMs = client.now();
    const answer = await client.call(member, KV.range, rangeRequest(all), TIMEOUT_MS);
    if (answer.kind === "error") return;
    const { header, kvs } = answer.response;
    const rows = kvs.map(toRow);
    const operation = history.begin(`the ${this.#name}'s ${member.name}`, beganMs, {
      isSerializable: serializable,
    });
    history.end(operation, serializable ? Infinity : client.now(), {
      revision: header?.revision ?? 0,
      wrote: false,
      after: (state) =>
        areSame(rows, state.withPrefix(""))
          ? null
          : `${rows.length} keys instead of ${state.withPrefix("").length}, or others`,
    });
    this.#reads++;
  }

  async #compareHashes(revision: number): Promise<void> {
    const { client, random, sources } = this.#parts;
    for (;;) {
      const answers = await Promise.all(
        [this.one(), pick(random, sources)].map((member) =>
          client.call(member, Maintenance.hashKv, hashKvrequest({ revision }), TIMEOUT_MS),
        ),
      );
      const hashes = answers.map((answer) =>
        answer.kind === "ok" ? `${answer.response.hash}/${answer.response.compactRevision}` : null,
      );
      if (hashes.includes(null)) {
        await client.sleep(100);
        continue;
      }
      check(hashes[0] === hashes[1], DIVERGES, () => `hashes ${hashes.join(" and ")}`);
      return;
    }
  }
}

export function urlsOf(members: readonly Member[]): string {
  return members.map(({ address, port }) => `http://${address}:${port}`).join(",");
}
