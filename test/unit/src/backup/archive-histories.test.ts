// @slow
/**
 * Random histories of one archive's folder: empty starts, restores, copies, dismissals, damage, and wrong clocks. The files, the
 * cleanup, and the search are the real ones. ARCHIVE_HISTORIES sets the number of seeds.
 */
import assert from "node:assert/strict";
import { existsSync, globSync, rmSync, truncateSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import * as fc from "fast-check";
import { ArchiveStore } from "../../../../src/backup/archiver/archive-store.ts";
import { cleanArchive } from "../../../../src/backup/archiver/cleanup.ts";
import { keptIn } from "../../../../src/backup/archiver/kept.ts";
import { readContents } from "../../../../src/backup/archiver/lineage.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { chooseNewest } from "../../../../src/backup/newest-state.ts";
import type { Lineage } from "../../../../src/backup/succession.ts";
import { findNewestArchived } from "../../../../operator/transfer/newest.ts";
import { TransferError } from "../../../../src/backup/transfer/result.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { StoredHistory } from "../../../support/stored-archive.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const { signal } = new AbortController();

const STEP = fc.record({
  kind: fc.constantFrom(
    ...(["empty", "inPlace", "copy", "run", "run", "dismiss", "dismissId", "damage"] as const),
  ),
  pick: fc.nat(99),
  writes: fc.integer({ min: 1, max: 9 }),
  hasOperator: fc.boolean(),
  clockDays: fc.constantFrom(0, 0, 0, 30, -30),
});
type Step = typeof STEP extends fc.Arbitrary<infer Each> ? Each : never;

interface Cluster {
  readonly id: string;
  readonly history: StoredHistory;
  readonly isRestored: boolean;
  lineage: Lineage;
  hasEnded: boolean;
  /** The files of its last snapshot and of the log after it. */
  lastFiles: string[];
  /** Whether a person has given up its present state. */
  isDismissed: boolean;
  isDamaged: boolean;
}

class Folder {
  readonly #root: string;
  readonly #archive: ArchiveStore;
  readonly #clusters: Cluster[] = [];
  #nowMs = NOON;

  constructor(root: string) {
    this.#root = root;
    this.#archive = new ArchiveStore(new ClaimStore(root), "kv");
  }

  async take(step: Step): Promise<void> {
    const running = this.#clusters.filter(({ hasEnded }) => !hasEnded);
    const own = running[step.pick % running.length];
    const other = this.#clusters[step.writes % this.#clusters.length];
    if (own === undefined || other === undefined || step.kind === "empty")
      await this.#run(await this.#begin(step, null), step);
    else if (step.kind === "inPlace" || step.kind === "copy")
      await this.#run(await this.#begin(step, own), step);
    else if (step.kind === "damage") this.#damage(other, step);
    else {
      const dismissed = step.kind === "run" ? null : await this.#dismiss(own, step);
      await this.#run(own, step);
      // The dismissed cluster may still be running.
      if (dismissed?.hasEnded === false && step.pick % 3 > 0) {
        await this.#run(dismissed, step);
        await this.#run(own, step);
      }
    }
    await this.#check();
  }

  async #begin({ kind, hasOperator }: Step, source: Cluster | null): Promise<Cluster> {
    const id = BigInt(0xa0 + this.#clusters.length);
    const machine = await MachineFixture.open();
    if (source !== null) machine.machine.store.raise(source.history.revision + 1000);
    const history = new StoredHistory(this.#root, "kv", machine, this.#nowMs, id, source === null);
    const earlier = source?.lineage ?? {};
    const restored = { clusterID: source?.id ?? "", time: timeText(this.#nowMs) };
    const origin =
      kind === "inPlace"
        ? { ...earlier, replaced: [...(earlier.replaced ?? []), restored.clusterID] }
        : { restoredFrom: [restored] };
    const lineage = hasOperator ? { isComplete: true, ...(source === null ? {} : origin) } : {};
    if (source !== null && kind === "inPlace") source.hasEnded = true;
    const flags = {
      isRestored: source !== null,
      hasEnded: false,
      isDismissed: false,
      isDamaged: false,
    };
    const cluster = { id: id.toString(16), history, lineage, lastFiles: [], ...flags };
    this.#clusters.push(cluster);
    return cluster;
  }

  /** Archives a cluster for longer than the window, and cleans up as its archiver does. */
  async #run(cluster: Cluster, { writes, clockDays }: Step): Promise<void> {
    const { history, lineage, id } = cluster;
    history.write(1);
    history.idle(Math.max(0, (this.#nowMs - history.nowMs) / 1000) + 20);
    for (let at = 0; at < 3; at++) {
      history.write(writes);
      const base = await history.snapshot();
      cluster.lastFiles = [join(this.#root, base, "snapshot.db.gz"), history.write(1)];
      history.idle(20);
    }
    cluster.isDismissed = false;
    this.#nowMs = history.nowMs + 20_000;
    const now = (): number => this.#nowMs + clockDays * 86_400_000;
    const times = { everyMs: 20_000, windowMs: 25_000, now };
    const notesOf = (): string[] => globSync(join(this.#root, "kv/succession/*"));
    const before = notesOf();
    await cleanArchive({ archive: this.#archive, lineage, signal, log() {}, ...times }, id);
    const storedAt = new Date(this.#nowMs - 10_000);
    for (const note of notesOf()) if (!before.includes(note)) utimesSync(note, storedAt, storedAt);
    // Unlike an archiver, `StoredHistory` cannot begin a deleted history again.
    for (const each of this.#clusters)
      each.hasEnded ||= !existsSync(join(this.#root, each.history.folder, "origin.json"));
  }

  /** Dismisses a state as `archive status` says, or by its ID alone. The archiver keeps that setting for good. */
  async #dismiss(own: Cluster, { kind, writes }: Step): Promise<Cluster | null> {
    const histories = await this.#archive.inventory(signal);
    const kept = keptIn(await readContents(this.#archive, histories, own.id, signal), own.id);
    const state = kept[writes % kept.length];
    const other = this.#clusters.find(({ id }) => id === state?.clusterID);
    if (state === undefined || other === undefined) return null;
    const word = kind === "dismiss" ? state.dismissal : other.id;
    own.lineage = { ...own.lineage, dismissed: [...(own.lineage.dismissed ?? []), word] };
    other.isDismissed = true;
    return other;
  }

  #damage(cluster: Cluster, { hasOperator: isLost }: Step): void {
    for (const file of globSync(join(this.#root, cluster.history.folder, "base/*/manifest.json"))) {
      if (isLost) rmSync(file);
      else truncateSync(file, 50);
      const storedAt = new Date(cluster.history.nowMs);
      if (!isLost) utimesSync(file, storedAt, storedAt);
    }
    cluster.isDamaged = true;
  }

  async #check(): Promise<void> {
    const needed = this.#clusters.filter(({ isDismissed }) => !isDismissed);
    for (const { id, lastFiles } of needed)
      assert.ok(lastFiles.every(existsSync), `the last state of ${id} was deleted`);
    const last = needed.toSorted((a, b) => a.history.nowMs - b.history.nowMs).at(-1);
    const found = await findNewestArchived(this.#archive, signal).catch((thrown: unknown) => {
      const isDamaged = this.#clusters.some((each) => each.isDamaged);
      if (thrown instanceof TransferError && isDamaged) return null;
      throw thrown;
    });
    if (found === null || last === undefined) return;
    const choice = chooseNewest([found]);
    assert.notEqual(choice.kind, "nothing");
    // Only a cluster that has got data from somewhere can be a successor.
    const offered = (found.candidates ?? []).map(({ clusterID }) => clusterID);
    for (const { id, history, isDamaged } of needed) {
      const maySucceed = (other: Cluster): boolean =>
        other.isRestored && other.history.nowMs > history.nowMs;
      if (!isDamaged && !this.#clusters.some(maySucceed))
        assert.ok(offered.includes(id), `${id} was passed over`);
    }
    if (choice.kind !== "found") return;
    // The state that was written last is chosen, unless it was dismissed, or is damaged and reported.
    const isReported = choice.skipped.some((text) => text.includes(last.id));
    const isLast = this.#clusters.every(({ history }) => history.nowMs <= last.history.nowMs);
    if (isLast && !isReported) assert.equal(choice.newest.clusterID, last.id);
  }
}

it("an archive keeps the last state of each history until it is dismissed, and passes over none", async () => {
  const numRuns = Number(process.env["ARCHIVE_HISTORIES"] ?? 8);
  const steps = fc.array(STEP, { minLength: 4, maxLength: 12, size: "max" });
  const property = fc.property(steps, async (all) => {
    using root = scratch();
    const folder = new Folder(root.path);
    for (const step of all) await folder.take(step);
  });
  await fc.assert(property, { seed: 103, numRuns, endOnFailure: true });
});
