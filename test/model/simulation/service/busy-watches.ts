/** Many watches whose clients cannot resume. Only the end of its own member's process may end the stream of one. */
import { PlainWatch } from "../../../support/history/plain-watch.ts";
import { check } from "../../../support/history/violation.ts";
import { exponential, pick } from "../../../support/random.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";

/** No key under `quiet` changes until the faults are over. */
export const PREFIXES = {
  small: "busy/small/",
  large: "busy/large/",
  quiet: "busy/quiet/",
} as const;
/** Time for a slow reader to get what was queued for it. */
const CATCH_UP_MS = 20_000;

interface Kept {
  readonly member: Member;
  readonly readMs: number;
  /** How many snapshots the members had installed when it was opened. */
  readonly snapshots: number;
  readonly watch: PlainWatch;
}

export class BusyWatches {
  readonly #parts: ScenarioParts;
  readonly #all: PlainWatch[] = [];
  #kept: Kept[] = [];
  /** The watches of processes that were killed, or asked to stop. */
  readonly #doomed = new Set<PlainWatch>();

  constructor(parts: ScenarioParts) {
    this.#parts = parts;
  }

  get openCount(): number {
    return this.#kept.filter(({ watch }) => watch.state === "open").length;
  }

  keepAt(member: Member, count: number): void {
    const { small, quiet, large } = PREFIXES;
    const prefixes = [small, quiet, large, small, quiet, small];
    for (let at = 0; at < count; at++) {
      const prefix = prefixes[at % prefixes.length] ?? small;
      const readMs = prefix === quiet ? 0 : pick(this.#parts.random, [0, 0, 20]);
      this.#kept.push(this.#open(member, prefix, readMs));
    }
  }

  async openBriefly(member: Member): Promise<void> {
    const { client, random } = this.#parts;
    const { watch } = this.#open(member, PREFIXES.small, 0);
    await client.sleep(exponential(random, 500));
    watch.close();
  }

  onProcessEnding(ending: Member): void {
    for (const { member, watch } of this.#kept) if (member === ending) this.#doomed.add(watch);
  }

  /** Fails the run if a watch has ended that etcd would keep. Replaces the others that have ended. */
  review(why: string): void {
    this.#kept = this.#kept.map((kept) => {
      const { member, readMs, snapshots, watch } = kept;
      if (!watch.isOver) return kept;
      const facts = (): string => `${watch.name}, at revision ${watch.revision}: ${why}`;
      check(
        watch.state !== "ended" || this.#doomed.has(watch),
        "a watch outlives a short cut and another member's crash",
        facts,
      );
      // As in etcd, a watch may fall behind a compaction if its events pile up, or if a snapshot replaces the log.
      const mayFallBehind = watch.prefix !== PREFIXES.quiet || this.#snapshots > snapshots;
      check(
        watch.state !== "compacted" || mayFallBehind,
        "a compaction ends no watch that is up to date",
        facts,
      );
      return this.#open(member, watch.prefix, readMs);
    });
  }

  /** Demands a last event of each watch, closes it, and compares all that it has received with the history. */
  async finish(why: string): Promise<void> {
    const { client, workload } = this.#parts;
    const last = new Map<string, number>();
    for (const prefix of Object.values(PREFIXES)) last.set(prefix, await workload.write(prefix));
    for (const endMs = client.now() + CATCH_UP_MS; ; await client.sleep(100)) {
      this.review(why);
      const late = this.#kept.find(
        ({ watch }) => watch.revision < (last.get(watch.prefix) ?? 0),
      )?.watch;
      if (late === undefined) break;
      check(client.now() < endMs, "a watch catches up when the faults end", () => {
        return `${late.name} is ${late.state} at revision ${late.revision}: ${why}`;
      });
    }
    for (const watch of this.#all) watch.close();
    while (this.#all.some(({ revision }) => revision > workload.history.last))
      await client.sleep(10);
    for (const watch of this.#all) watch.verify(workload.history);
  }

  get #snapshots(): number {
    return this.#parts.members.reduce((sum, { snapshotsInstalled }) => sum + snapshotsInstalled, 0);
  }

  #open(member: Member, prefix: string, readMs: number): Kept {
    const watch = new PlainWatch(this.#parts.client.slowReader(readMs), member, prefix);
    this.#all.push(watch);
    return { member, readMs, snapshots: this.#snapshots, watch };
  }
}
