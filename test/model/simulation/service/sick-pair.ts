/** One voter has a sick disk while another one is distant, dead, suspended, or catching up, or while the members change. */
import { memberAddRequest } from "../../../../src/api/gen/cluster.ts";
import { Cluster } from "../../../../src/api/gen/methods.ts";
import { check } from "../../../support/history/violation.ts";
import { copyDirectory } from "../machines/disk.ts";
import { pick } from "../../../support/random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";
import { SEEN_MS } from "./mistakes.ts";
import { CALL_MS, REQUEST_MS_MAX, SickChecks } from "./sick-checks.ts";

const CLAIM = "a sick disk beside another trouble holds up no client";
/** A learner that never starts. */
const ABSENT_URL = "http://10.0.0.200:2380";

interface Trouble {
  /** Whether the other member still helps the healthy ones to a quorum. */
  readonly counts: boolean;
  /** How much longer a write and a read may take together. */
  readonly extraMs?: number;
  /** Runs once the disk is sick. */
  readonly during?: () => Promise<void> | void;
  readonly end?: () => void;
}

export class SickPair {
  readonly #parts: ScenarioParts;
  readonly #voters: readonly Member[];
  readonly #checks: SickChecks;

  constructor(parts: ScenarioParts, voters: readonly Member[]) {
    this.#parts = parts;
    this.#voters = voters;
    this.#checks = new SickChecks(parts);
  }

  async run(): Promise<string> {
    const { random } = this.#parts;
    const checks = this.#checks;
    const first = await checks.leadership(this.#voters);
    const other = pick(
      random,
      this.#voters.filter((member) => member !== first.leader),
    );
    const rest = this.#voters.filter((member) => member !== other);
    const sick = random.chance(0.6) ? first.leader : pick(random, rest);
    const healthy = rest.filter((member) => member !== sick);
    const [name, prepare] = pick(random, Object.entries(this.#troublesOf(other, healthy)));
    const trouble = await prepare();
    const hasQuorum = healthy.length + Number(trouble.counts) > this.#voters.length / 2;
    const fault = hasQuorum ? pick(random, ["stalled disk", "slow disk"]) : "slow disk";
    const why = `${fault} of ${sick.name}, ${name} ${other.name}`;
    const watcher = await checks.watchAt(sick);
    const end = checks.faultsOf(sick)[fault]?.();
    // A write that the quorum needs must finish before its client gives up.
    if (!hasQuorum) sick.machine.diskMs = 300;
    await checks.awaitVerdicts(rest, CALL_MS);
    await trouble.during?.();
    await checks.awaitVerdicts(rest);
    const withinMs = hasQuorum ? REQUEST_MS_MAX + (trouble.extraMs ?? 0) : 4 * CALL_MS;
    for (const member of rest) await checks.demandService(member, CLAIM, withinMs, why);
    if (hasQuorum) await checks.demandEvents(watcher, pick(random, healthy), why);
    watcher.close();
    end?.();
    trouble.end?.();
    other.start();
    return `sick disk beside ${name}`;
  }

  /** Each function prepares the trouble of `other`. */
  #troublesOf(other: Member, healthy: readonly Member[]): Record<string, () => Promise<Trouble>> {
    const { client, random, workload } = this.#parts;
    const checks = this.#checks;
    return {
      "a distant member": async () => {
        const lateMs = pick(random, [75, 200]);
        const end = checks.moveAway(other, lateMs);
        await checks.awaitVerdicts(this.#voters);
        const claim = "a member of any distance serves its clients";
        await checks.demandService(other, claim, REQUEST_MS_MAX + 6 * lateMs, `${lateMs} ms`);
        return { counts: true, extraMs: 6 * lateMs, end };
      },
      "a dead member": async () => {
        other.kill(true);
        return await Promise.resolve({ counts: false });
      },
      "a member that catches up": async () => {
        other.kill(true);
        for (let count = 0; count < 60; count++)
          await workload.requests.put(pick(random, healthy), "missed");
        return { counts: true, during: () => other.start() };
      },
      "a suspended member": async () => {
        const older = copyDirectory(other.dataDirectory);
        other.kill(true);
        other.start();
        await workload.untilServing(other);
        await client.sleep(SEEN_MS.run);
        other.swapDataDirectory(older);
        return { counts: false, during: () => other.start() };
      },
      "a change of the members": async () => {
        const during = (): Promise<void> => this.#addAndRemove(healthy);
        return await Promise.resolve({ counts: true, during });
      },
    };
  }

  /** The cluster may already have its one learner. */
  async #addAndRemove(healthy: readonly Member[]): Promise<void> {
    const { client, random } = this.#parts;
    await this.#checks.awaitVerdicts(healthy);
    const request = memberAddRequest({ peerUrls: [ABSENT_URL], isLearner: true });
    const added = await client.call(pick(random, healthy), Cluster.memberAdd, request, 3 * CALL_MS);
    if (added.kind === "error" && /too many learner/.test(added.text)) return;
    const id = added.kind === "ok" ? (added.response.member?.id ?? 0n) : 0n;
    const removed = await client.call(
      pick(random, healthy),
      Cluster.memberRemove,
      { id },
      3 * CALL_MS,
    );
    check(removed.kind === "ok", "the members can change beside a sick one", () =>
      [added, removed].map((answer) => (answer.kind === "ok" ? "ok" : answer.text)).join(", "),
    );
  }
}
