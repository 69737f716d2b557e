/** Adds, promotes and removes members while the others serve, as an administrator does who reads the answers. */
import {
  type Member as ApiMember,
  memberAddRequest,
  memberListRequest,
} from "../../../../src/api/gen/cluster.ts";
import { Cluster as ClusterService } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import { exponential, pick } from "../../../support/random.ts";
import type { Client } from "../../../support/history/client.ts";
import type { Member } from "./member.ts";

const TIMEOUT_MS = 3_000;
const VOTERS_MAX = 5;
const VOTERS_TO_LOSE_ONE = 3;

export interface AdministratorParts {
  readonly random: Prng;
  /** The number of members at the beginning. */
  readonly voters: number;
  /** Mean milliseconds between two changes. */
  readonly every: number;
  /** Members that were started and have not left. */
  readonly members: () => readonly Member[];
  /** Prepares a machine; null if there are too many already. */
  readonly prepare: () => Member | null;
  readonly start: (member: Member, peerUrls: readonly string[]) => void;
  /** Whether the data directory of a member may be lost now. */
  readonly loseCopy: () => boolean;
}

export class Administrator {
  readonly #client: Client;
  readonly #parts: AdministratorParts;
  readonly counts: Map<string, number> = new Map();
  /** So many members vote at least, whatever has become of removals without a good answer. */
  votersLeast: number;
  #uncertainRemovals = 0;
  /** Machines whose members may have been added, although no answer said so. Each starts as soon as any member lists it. */
  readonly #uncertain: Member[] = [];
  /** Settles once the current change has ended. */
  #changing: Promise<void> = Promise.resolve();

  constructor(client: Client, parts: AdministratorParts) {
    this.#client = client;
    this.#parts = parts;
    this.votersLeast = parts.voters;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { random, every } = this.#parts;
    for (;;) {
      await this.#client.sleep(exponential(random, every));
      if (isOver()) return;
      this.#changing = this.#change(isOver);
      await this.#changing;
    }
  }

  /** Returns the members once no change is in progress. */
  async finalList(): Promise<readonly ApiMember[]> {
    await this.#changing;
    return await this.list();
  }

  /** The members of the cluster, as any member knows them after a linearizable read. */
  async list(): Promise<readonly ApiMember[]> {
    for (;;) {
      const members = await this.#ask(true);
      if (members !== null) return members;
      // With a member that was added and does not run there may be no quorum, so what any member knows is enough to start it.
      await this.#ask(false);
      await this.#client.sleep(100);
    }
  }

  async #ask(linearizable: boolean): Promise<readonly ApiMember[] | null> {
    const member = pick(this.#parts.random, this.#parts.members());
    const request = memberListRequest({ linearizable });
    const answer = await this.#client.call(member, ClusterService.memberList, request, TIMEOUT_MS);
    if (answer.kind === "error") return null;
    const { members } = answer.response;
    this.#startAdded(members);
    return members;
  }

  async #change(isOver: () => boolean): Promise<void> {
    const { random } = this.#parts;
    const members = await this.list();
    const learner = members.find(({ isLearner }) => isLearner);
    const voters = members.filter(({ isLearner }) => !isLearner);
    this.votersLeast = voters.length - this.#uncertainRemovals;
    if (voters.length >= VOTERS_TO_LOSE_ONE && random.chance(0.3) && this.#parts.loseCopy()) {
      await this.#replace(pick(random, voters), isOver);
    } else if (learner !== undefined && random.chance(0.7)) await this.#promote(learner.id);
    else if (voters.length >= VOTERS_MAX || (voters.length > 1 && random.chance(0.5))) {
      await this.#remove(pick(random, members).id);
    } else if (learner === undefined) await this.#add(random.chance(0.5));
  }

  /** A member has lost its data directory. A new one takes its place. */
  async #replace({ id, peerUrls }: ApiMember, isOver: () => boolean): Promise<void> {
    const lost = this.#parts.members().find(({ peerUrl }) => peerUrls.includes(peerUrl));
    if (lost === undefined) return;
    lost.leave();
    this.#count("data directory lost");
    while (!isOver()) {
      await this.#remove(id);
      if (!(await this.list()).some((member) => member.id === id)) break;
    }
    await this.#add(false);
  }

  async #add(isLearner: boolean): Promise<void> {
    const added = this.#uncertain.pop() ?? this.#parts.prepare();
    if (added === null) return;
    const request = memberAddRequest({ peerUrls: [added.peerUrl], isLearner });
    const asked = pick(this.#parts.random, this.#parts.members());
    const answer = await this.#client.call(asked, ClusterService.memberAdd, request, TIMEOUT_MS);
    this.#uncertain.push(added);
    if (answer.kind === "ok") this.#startAdded(answer.response.members);
  }

  #startAdded(members: readonly ApiMember[]): void {
    const urls = members.flatMap(({ peerUrls }) => peerUrls);
    for (const { peerUrls, isLearner } of members) {
      const at = this.#uncertain.findIndex(({ peerUrl }) => peerUrls.includes(peerUrl));
      if (at < 0) continue;
      this.#count(isLearner ? "learner added" : "voter added");
      for (const added of this.#uncertain.splice(at, 1)) this.#parts.start(added, urls);
    }
  }

  async #promote(id: bigint): Promise<void> {
    const { random, members } = this.#parts;
    const asked = pick(random, members());
    const answer = await this.#client.call(asked, ClusterService.memberPromote, { id }, TIMEOUT_MS);
    if (answer.kind === "ok") this.#count("learner promoted");
  }

  async #remove(id: bigint): Promise<void> {
    const { random, members } = this.#parts;
    const asked = pick(random, members());
    this.votersLeast--;
    const answer = await this.#client.call(asked, ClusterService.memberRemove, { id }, TIMEOUT_MS);
    if (answer.kind === "ok") this.#count("member removed");
    else this.#uncertainRemovals++;
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}
