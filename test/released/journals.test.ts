/** Journals of the operator that releases wrote, one for each step of each operation. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { QuorateCluster } from "../../operator/api/gen/types.ts";
import { reportedDifferences } from "../../operator/cluster/model/differences.ts";
import {
  annotatedDoubt,
  idOfMismatch,
  RELEASE_ANNOTATION,
} from "../../operator/cluster/model/doubts.ts";
import { type Doubt, WITNESSES_KEY } from "../../operator/cluster/model/findings.ts";
import { isSearching, type Journal, revised } from "../../operator/cluster/model/journal.ts";
import type { Claim, ConfigMap } from "../../operator/cluster/model/kube-types.ts";
import type { ObservedState } from "../../operator/cluster/model/observed-state.ts";
import { SEED_PREFIX } from "../../operator/cluster/model/set-aside.ts";
import { parseJournal, journalText } from "../../operator/cluster/model/stored-journal.ts";
import { unusedRevisionOf } from "../../operator/cluster/plan/restore/reached-revision.ts";
import {
  readRecordedWitnesses,
  WITNESSES_VARIABLE,
} from "../../src/backup/transfer/recorded-witnesses.ts";
import { abandonReplacement } from "./operator-scenes.ts";
import { jsonOf, RELEASE_0_6, RELEASES } from "../support/releases.ts";

/** Paths with another value now. Added fields do not count. */
function changed(stored: unknown, now: unknown, path: string): string[] {
  if (typeof stored !== "object" || stored === null) return Object.is(stored, now) ? [] : [path];
  if (typeof now !== "object" || now === null) return [path];
  return Object.entries(stored).flatMap(([name, value]) =>
    changed(value, (now as Readonly<Record<string, unknown>>)[name], `${path}.${name}`),
  );
}

for (const release of RELEASES)
  it(`journals of release ${release} are read completely, and written so that it can read them again`, () => {
    const journals = Object.entries(jsonOf(release, "journals.json.gz") as object);
    assert.ok(journals.length > 40);
    for (const [name, stored] of journals) {
      const journal = parseJournal(JSON.stringify(stored));
      const written: unknown = JSON.parse(journalText(revised(journal, {})));
      assert.deepEqual(Object.keys(written as object), Object.keys(stored));
      assert.doesNotMatch(
        JSON.stringify(journal),
        /"(latched|adopted|proven|asleep|outgrown|odd)":/,
      );
      assert.deepEqual(changed(stored, written, name), [`${name}.revision`]);
    }
  });

describe("what 0.2.0 has added to the journal", () => {
  const journals = Object.values(jsonOf("c00d1e95", "journals.json.gz") as object).map((stored) =>
    parseJournal(JSON.stringify(stored)),
  );

  it("is read under the same names", () => {
    const restores = journals.flatMap(({ operation }) =>
      operation?.type === "Restore" ? [operation] : [],
    );
    assert.ok(journals.some(({ surge }) => surge?.ordinal !== undefined));
    assert.ok(journals.some(({ accepted }) => accepted.spec.server.prefixLimits?.length === 1));
    for (const field of ["stage", "isFirstSpare", "isRelayed", "lacksOperatorImage"] as const)
      assert.ok(
        restores.some((restore) => restore[field] !== undefined),
        field,
      );
  });

  it("has each field that this operator needs of an abandoned replacement", async () => {
    const [stored] = journals.flatMap(({ abandonedReplacements = [] }) => abandonedReplacements);
    const [now] = await abandonReplacement();
    assert.deepEqual(Object.keys(stored ?? {}), Object.keys(now ?? assert.fail()));
    assert.deepEqual([stored?.member, stored?.reason], [now?.member, now?.reason]);
  });
});

it("what 0.3.0 has added to the journal is read under the same names", () => {
  const stored = Object.values(jsonOf("f4ed1419", "journals.json.gz") as object);
  const journals = stored.map((each) => parseJournal(JSON.stringify(each)));
  assert.ok(journals.some(({ volumeMove }) => volumeMove?.task !== undefined));
  assert.ok(journals.some(({ surge }) => surge?.formerClass !== undefined));
  assert.ok(journals.some(({ compacted }) => compacted?.revision !== undefined));
  // No recorded cluster has a revision that is high enough for this field.
  const journal = parseJournal(JSON.stringify({ ...stored[0], reachedRevision: 7e9 }));
  assert.equal(unusedRevisionOf(journal), 7.5e9);
});

describe("what 0.4.0 has added to the journal, or recorded for the first time", () => {
  const journals = Object.values(jsonOf("64cfac89", "journals.json.gz") as object).map((stored) =>
    parseJournal(JSON.stringify(stored)),
  );
  const operations = journals.flatMap(({ operation }) => operation ?? []);

  it("says where the data came from", () => {
    const reasons = new Set(journals.flatMap(({ bootstrapped }) => bootstrapped?.reason ?? []));
    assert.deepEqual(reasons, new Set(["Restored", "NothingToRestore"]));
    assert.ok(
      journals.some(({ lineage }) => lineage?.isComplete && lineage.restoredFrom?.[0]?.time),
    );
    assert.ok(journals.some(({ lineage }) => lineage?.replaced?.length === 1));
    assert.ok(operations.some((each) => each.type === "Bootstrap" && each.foundNothingIn?.newest));
  });

  it("continues a restore", () => {
    const restores = operations.filter((each) => each.type === "Restore");
    assert.ok(restores.some((each) => isSearching(each) && each.searchFailure?.reason));
    assert.ok(restores.some(({ step }) => step === "RemoveUsers"));
    assert.ok(journals.some((journal) => unusedRevisionOf(journal) === 7_500_000_001));
  });

  it("has the spread of a move, and the claims that may be moved or deleted", () => {
    const spread = { zones: 1, hosts: 1 };
    assert.ok(journals.some(({ volumeMove }) => isDeepStrictEqual(volumeMove?.crowding, spread)));
    assert.deepEqual(journals.find(({ crowdedMove }) => crowdedMove)?.crowdedMove, {
      storageClassName: "fast",
      replicas: 3,
      crowding: spread,
    });
    assert.ok(journals.some(({ oversizedClaims }) => oversizedClaims?.length === 3));
    assert.ok(journals.some(({ history }) => history.some(({ claimUid }) => claimUid)));
  });

  it("keeps an image that is pinned by its digest", () => {
    assert.ok(journals.some(({ accepted }) => accepted.spec.image.digest?.startsWith("sha256:")));
  });
});

describe("what 0.5.0 has added to the journal", () => {
  const journals = Object.values(jsonOf("a7650d3d", "journals.json.gz") as object).map((stored) =>
    parseJournal(JSON.stringify(stored)),
  );
  const resources = jsonOf("a7650d3d", "resources.json.gz") as Record<string, QuorateCluster>;
  const annotated = (name: string): string[] =>
    Object.values(resources).flatMap(({ metadata }) => metadata.annotations?.[name] ?? []);

  it("says what is known against each claim, and which state a restore or a recovery may discard", () => {
    const doubts = journals.flatMap(({ doubts = {} }) => Object.values(doubts));
    const reasons = new Set<Doubt["reason"]>(["differs", "apart", "otherHistory"]);
    assert.deepEqual(new Set(doubts.map(({ reason }) => reason)), reasons);
    for (const field of ["clusterId", "end", "isFenced", "isGivenUp"] as const)
      assert.ok(
        doubts.some((doubt) => doubt[field]),
        field,
      );
    assert.ok(doubts.some(({ earlierTasks }) => earlierTasks.length > 0));
    for (const type of ["Restore", "RecoverQuorum"] as const) {
      const covered = journals.flatMap(({ operation }) =>
        operation?.type === type ? operation.claimUids.map((uid) => operation.covered?.[uid]) : [],
      );
      assert.ok(
        covered.some((state) => state?.clusterId && state.end && state.doubt),
        type,
      );
    }
  });

  it("has the last comparison, with a mismatch that the cluster's annotation still releases", () => {
    const comparisons = journals.flatMap(({ comparison }) => comparison ?? []);
    assert.ok(
      comparisons.every(({ count, at, clusterId }) => count && Date.parse(at) && clusterId),
    );
    assert.ok(comparisons.some(({ witnesses }) => Object.keys(witnesses).length === 3));
    assert.ok(comparisons.some(({ repair }) => repair?.operation && repair.alarms.length > 0));
    const mismatches = comparisons.flatMap(({ mismatch }) => mismatch ?? []);
    const released = mismatches.filter((each) =>
      annotated(RELEASE_ANNOTATION).includes(idOfMismatch(each)),
    );
    assert.deepEqual(new Set(released.map((each) => each.isConfirmed)), new Set([false, true]));
    assert.ok(released.every((each) => each.outvoted.length === 1 && each.earlierTasks.length > 0));
  });

  it("lists the data that is set aside, under the IDs that a restore uses", () => {
    const copies = journals.flatMap(({ setAside }) => (setAside?.claimUid ? setAside.copies : []));
    assert.deepEqual(new Set(copies.map((copy) => copy.isFromSeed)), new Set([true, false]));
    for (const { id, bytes, isFromSeed } of copies)
      assert.ok(bytes > 0 && id.startsWith(SEED_PREFIX) === isFromSeed, id);
    const [deleted] = annotated("quorate.io/deleted-set-aside");
    assert.ok(copies.some(({ id }) => id === deleted));
    const restores = journals.flatMap(({ operation }) =>
      operation?.type === "Restore" ? [operation] : [],
    );
    assert.ok(restores.some(({ source }) => source.setAside === deleted));
  });

  it("says why a seed was refused, what a search has skipped, and whether authentication is on", () => {
    const [refused] = journals.flatMap(({ refusedSeed }) => refusedSeed ?? []);
    assert.equal(refused.reason, "SeedWouldDelete");
    assert.ok(refused.message && refused.digest && Date.parse(refused.at));
    const { skippedBySearch, bootstrapped } =
      journals.find((each) => each.skippedBySearch && each.bootstrapped) ?? assert.fail();
    assert.equal(skippedBySearch?.digest, bootstrapped?.digest);
    assert.equal(skippedBySearch?.messages[0], "kv/last has no manifest");
    const states = new Set<Journal["authentication"]>([undefined, "Awaited", "Enforced"]);
    assert.deepEqual(new Set(journals.map(({ authentication }) => authentication)), states);
  });
});

describe("what 0.6.0 has added to the journal", () => {
  const stored = <T>(name: string): T[] => Object.values(jsonOf(RELEASE_0_6, name) as object);
  const journals = stored("journals.json.gz").map((each) => parseJournal(JSON.stringify(each)));
  const comparisons = journals.flatMap(({ comparison }) => comparison ?? []);
  const resources = stored<QuorateCluster>("resources.json.gz");

  it("has the members of a comparison, its request, and the archive's report that has caused it", () => {
    assert.ok(comparisons.every(({ members }) => members?.length));
    assert.ok(comparisons.some(({ wasRequested }) => wasRequested));
    const { handledDifferences, comparisonRequestedAt = "" } =
      journals.find((each) => each.handledDifferences) ?? assert.fail();
    assert.ok(Date.parse(comparisonRequestedAt));
    const status = resources.find((each) => each.status?.archive?.difference)?.status?.archive;
    const observed = { backups: [], archive: { status } } as unknown as ObservedState;
    assert.deepEqual(
      reportedDifferences(observed).map(({ id }) => id),
      handledDifferences,
    );
  });

  it("has a mismatch without a majority, which the cluster's annotation still releases", () => {
    const ids = resources.map(({ metadata }) => metadata.annotations?.[RELEASE_ANNOTATION]);
    const released = comparisons
      .flatMap(({ mismatch }) => mismatch ?? [])
      .filter((each) => ids.includes(idOfMismatch(each)));
    assert.ok(released.some(({ isConfirmed, outvoted }) => isConfirmed && outvoted.length === 0));
  });

  it("is repeated on an outvoted claim, and on a copy of that claim", () => {
    const view = { observed: { tasks: [] } as unknown as ObservedState };
    const claims = stored<Claim>("claims.json.gz");
    const claim = claims.find((each) => annotatedDoubt(view, each, "always")) ?? assert.fail();
    const { clusterId } =
      journals.find(({ doubts }) => doubts?.[claim.metadata.uid ?? ""]?.isFenced) ?? assert.fail();
    const copy = { ...claim, metadata: { ...claim.metadata, uid: "copy" } };
    assert.equal(annotatedDoubt(view, claim, "onCopy"), null);
    assert.partialDeepStrictEqual(annotatedDoubt(view, copy, "onCopy"), {
      clusterId,
      isFenced: true,
    });
  });

  it("is repeated in the list of witnesses that a backup Job reads", (t) => {
    const [{ data = {} }] = stored<ConfigMap>("config-maps.json.gz");
    using folder = mkdtempDisposableSync(join(tmpdir(), "released-"));
    const file = join(folder.path, WITNESSES_KEY);
    writeFileSync(file, data[WITNESSES_KEY]);
    t.mock.property(process, "env", { ...process.env, [WITNESSES_VARIABLE]: file });
    assert.deepEqual(readRecordedWitnesses(), parseJournal(data["journal"]).comparison?.witnesses);
  });

  it("keeps the lower default of the quota, and the samples of the revision", () => {
    assert.ok(journals.some(({ pinned }) => pinned.leavesRestoreRoom));
    assert.ok(journals.some(({ lastGood }) => lastGood?.pinned.leavesRestoreRoom));
    const [sample] = journals.flatMap(({ revisionSamples = [] }) => revisionSamples);
    assert.ok(Number.isInteger(sample.revision) && Date.parse(sample.at));
  });

  it("says when a restore has replaced the cluster, and which revision it has set aside", () => {
    const operations = journals.flatMap(({ operation }) => operation ?? []);
    assert.ok(operations.some((each) => each.type === "Restore" && each.previousRevision));
    const copies = journals.flatMap(({ setAside }) => setAside?.copies ?? []);
    assert.ok(copies.some(({ time = "", revision }) => Date.parse(time) && revision));
    const { replaced = [], restoredFrom = [] } =
      journals.find(({ lineage }) => lineage?.replaced?.length)?.lineage ?? assert.fail();
    assert.ok(
      restoredFrom.some(({ clusterID, time }) => clusterID === replaced[0] && Date.parse(time)),
    );
  });
});

it("the divergent member of a repair, which no recorded journal has, keeps its stored name", () => {
  const [stored] = Object.values(jsonOf("9eda67a4", "journals.json.gz") as object);
  const operation = { type: "RepairCorruption", odd: "a1" };
  const journal = parseJournal(JSON.stringify({ ...stored, operation }));
  assert.deepEqual(journal.operation, { type: "RepairCorruption", divergentId: "a1" });
  assert.deepEqual(JSON.parse(journalText(journal)).operation, operation);
});
