/** A copy of a cluster's volumes is recovered in place, and stores its data beside the original's at random times. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { Journal } from "../../../../operator/cluster/model/journal.ts";
import { withIdReplaced } from "../../../../operator/cluster/model/lineage.ts";
import { chooseNewest } from "../../../../src/backup/newest-state.ts";
import { type Note, type Period, planNotes, waiverOf } from "../../../../src/backup/succession.ts";
import { resultOf } from "../../../../operator/transfer/newest.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { SEED } from "../../../support/seed.ts";

const HOUR_MS = 3_600_000;
const RECOVERED_MS = Date.UTC(2026, 11, 19);

for (const goesOn of [true, false])
  it(`an original that ${goesOn ? "goes on stays" : "has ended is no longer"} a candidate`, () => {
    for (let seed = SEED; seed < SEED + 300; seed++) {
      const random = new Prng(seed);
      const recovered = withIdReplaced({ clusterId: "a" } as Journal, RECOVERED_MS);
      const dismissed = goesOn && random.chance(0.3) ? ["a"] : [];
      const lineages = { a: { isComplete: true }, b: { ...recovered, dismissed } };
      const [backups, archive] = [0, 1].map(() => ({
        periods: [] as Period[],
        notes: [] as Note[],
      }));
      const folders = { a: backups, b: random.chance(0.5) ? backups : archive };
      const keepLast = random.between(1, 4);
      const store = (id: "a" | "b", toMs: number): void => {
        const folder = folders[id];
        const revision = toMs - RECOVERED_MS + (id === "a" ? 1e9 : 1e12);
        const range = { fromMs: toMs, toMs, firstRevision: revision, revision };
        const file = folder === backups ? { key: `${id}-${toMs}` } : {};
        folder.periods.push({ name: id, clusterId: id, ...range, ...file });
        folder.notes.push(...planNotes(folder, id, lineages[id]));
        const expired = folder.periods.filter(({ name }) => name === id).slice(0, -keepLast);
        folder.periods = folder.periods.filter((period) => !expired.includes(period));
      };
      // The members of a cluster that has ended may have taken a minute to stop.
      store("a", RECOVERED_MS + 60_000);
      const turns = Array.from({ length: 8 }, () => (goesOn && random.chance(0.4) ? "a" : "b"));
      turns.splice(random.between(0, 9), 0, goesOn ? "a" : "b");
      for (const [hour, id] of [...turns, "b" as const].entries())
        store(id, RECOVERED_MS + (hour + 1) * HOUR_MS);

      const choice = chooseNewest([backups, archive].map((folder) => resultOf(folder, null, [])));
      const states = choice.kind === "unclear" ? choice.candidates : [choice.newest];
      const ids = states.map(({ clusterID }) => clusterID);
      assert.deepEqual(ids, goesOn ? ["b", "a"] : ["b"], `seed ${seed}`);
      const last = backups.periods.findLast(({ name }) => name === "a");
      assert.equal(waiverOf(last, backups.notes), null, `seed ${seed}`);
    }
  });
