/** Custom resources of a release, with the status that its operator wrote, fit today's definitions. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type {
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateCluster,
  QuorateTask,
  QuorateUser,
} from "../../operator/api/gen/types.ts";
import { isGivenUp } from "../../operator/backup/last-copy.ts";
import type { Claim } from "../../operator/cluster/model/kube-types.ts";
import { DISMISSED_ANNOTATION } from "../../operator/cluster/model/lineage.ts";
import { asCreated } from "../../operator/cluster/model/proven-volumes.ts";
import { SKIP_ANNOTATION } from "../../operator/cluster/model/trust.ts";
import { requestOf } from "../../operator/users/revocation.ts";
import { REVOKE_ANNOTATION } from "../../operator/users/secret.ts";
import { isDismissed } from "../../src/api/dismissal.ts";
import { jsonOf, LATER_RELEASES, RELEASE_0_6, releasesSince } from "../support/releases.ts";
import { invalidFields, type Resource } from "./validation.ts";

for (const release of LATER_RELEASES)
  it(`custom resources of release ${release} are valid, and lose no field`, () => {
    const stored = Object.values(jsonOf(release, "resources.json.gz") as Record<string, Resource>);
    assert.ok(stored.length > 30);
    assert.deepEqual(stored.flatMap(invalidFields), []);
  });

it("the recorded clusters have the fields that 0.2.0 has added", () => {
  const stored = jsonOf("c00d1e95", "resources.json.gz") as Record<string, QuorateCluster>;
  const clusters = Object.values(stored).filter(({ kind }) => kind === "QuorateCluster");
  assert.ok(clusters.some(({ spec }) => spec.server?.prefixLimits?.[0]?.size !== undefined));
  assert.ok(clusters.some(({ status }) => status?.commit !== undefined));
  assert.ok(clusters.some(({ status }) => status?.storeFormat !== undefined));
  assert.ok(clusters.some(({ status }) => status?.members?.[0]?.commit !== undefined));
});

describe("the resources that 0.4.0 has stored", () => {
  const stored = Object.values(jsonOf("64cfac89", "resources.json.gz") as Record<string, Resource>);
  const ofKind = (name: string): unknown[] => stored.filter(({ kind }) => kind === name);
  const clusters = ofKind("QuorateCluster") as QuorateCluster[];

  it("have the fields that it has added, or recorded for the first time", () => {
    assert.ok(clusters.some(({ spec }) => spec.image?.digest));
    assert.ok(clusters.some(({ spec }) => spec.bootstrap?.restoreNewest?.backups));
    assert.ok(clusters.some(({ status }) => status?.lineage?.restoredFrom));
    const backups = ofKind("QuorateBackup") as QuorateBackup[];
    for (const field of ["missing", "cold", "error"] as const)
      assert.ok(
        backups.some(({ status }) => status?.lastCheck?.[field]),
        field,
      );
    assert.ok(backups.some(({ status }) => status?.storedSize && status.leftBehind?.[0]?.key));
    const tasks = ofKind("QuorateTask") as QuorateTask[];
    assert.ok(tasks.some(({ spec }) => spec.moveVolumes?.allowLessSpread));
  });

  it("still dismiss the histories that their status has reported", () => {
    const dismissed = clusters.flatMap(
      ({ metadata }) => metadata.annotations?.[DISMISSED_ANNOTATION]?.split(",") ?? [],
    );
    const { leftBehind = [] } =
      clusters.find(({ status }) => status?.archive?.leftBehind)?.status?.archive ?? {};
    assert.deepEqual(
      leftBehind.map(({ clusterID, time }) => isDismissed(dismissed, clusterID, Date.parse(time))),
      [true, true],
    );
  });
});

it("the resources that 0.5.0 has stored have the fields and annotations that it has added", () => {
  const stored = Object.values(jsonOf("a7650d3d", "resources.json.gz") as Record<string, Resource>);
  const ofKind = (name: string): unknown[] => stored.filter(({ kind }) => kind === name);
  const clusters = ofKind("QuorateCluster") as QuorateCluster[];
  assert.ok(clusters.some(({ spec }) => spec.repair?.compareMembers));
  assert.ok(clusters.some(({ spec }) => spec.tls?.client?.trustedCAs?.length === 2));
  assert.ok(clusters.some(({ metadata }) => metadata.annotations?.[SKIP_ANNOTATION]));
  assert.ok(clusters.some(({ status }) => status?.archive?.leftBehind?.[0]?.afterDismissal));
  const copies = clusters.flatMap(({ status }) => status?.setAside ?? []);
  assert.deepEqual(new Set(copies.map(({ cause }) => cause)), new Set(["Seed", "Restore"]));
  const tasks = ofKind("QuorateTask") as QuorateTask[];
  assert.ok(tasks.some(({ spec }) => copies.some(({ id }) => id === spec.restore?.from.setAside)));
  const backups = (ofKind("QuorateBackup") as QuorateBackup[]).flatMap(
    ({ status }) => status ?? [],
  );
  assert.deepEqual(
    new Set(backups.flatMap(({ confirmed }) => confirmed ?? [])),
    new Set([true, false]),
  );
  assert.ok(backups.some(({ leftBehind }) => leftBehind?.[0]?.afterDismissal));
  const schedules = ofKind("QuorateBackupSchedule") as QuorateBackupSchedule[];
  assert.ok(schedules.some(({ status }) => status?.beyondRetention?.backups[0]?.name === "first"));
  const users = ofKind("QuorateUser") as QuorateUser[];
  assert.ok(users.some(({ metadata }) => metadata.annotations?.[REVOKE_ANNOTATION]));
});

it("the resources that 0.6.0 has stored have the fields and annotations that it has added", () => {
  const stored = Object.values(
    jsonOf(RELEASE_0_6, "resources.json.gz") as Record<string, Resource>,
  );
  const ofKind = (name: string): unknown[] => stored.filter(({ kind }) => kind === name);
  const clusters = ofKind("QuorateCluster") as QuorateCluster[];
  for (const field of ["compactBeyondRetention", "usersWithoutAuth"] as const)
    assert.ok(
      clusters.some(({ spec }) => spec.unsafe?.[field]),
      field,
    );
  const statuses = clusters.flatMap(({ status }) => status ?? []);
  assert.ok(statuses.some(({ comparison }) => comparison?.lastTime && comparison.membersDiffer));
  assert.ok(statuses.some(({ members }) => members?.some(({ outvoted }) => outvoted)));
  assert.ok(
    statuses.some(({ setAside }) => setAside?.some(({ time, revision }) => time && revision)),
  );
  const backups = ofKind("QuorateBackup") as QuorateBackup[];
  for (const reports of [
    statuses.map(({ archive }) => archive),
    backups.map(({ status }) => status),
  ])
    assert.ok(reports.some((each) => each?.difference?.time && each.difference.members[0]));
  assert.ok(backups.some(isGivenUp));
  const users = ofKind("QuorateUser") as QuorateUser[];
  const user = users.find(({ status }) => status?.revocation?.time) ?? assert.fail();
  assert.equal(user.status?.revocation?.request, requestOf(user) ?? assert.fail());
});

for (const release of releasesSince("64cfac89"))
  it(`a claim of release ${release} keeps the size that its move tests, after an autoresizer has acted`, () => {
    const claims = Object.values(jsonOf(release, "claims.json.gz") as Record<string, Claim>);
    const claim = claims.find(({ metadata }) => metadata.name === "data-kv-3") ?? assert.fail();
    const enlarged = { ...claim, spec: { resources: { requests: { storage: "100Gi" } } } };
    assert.deepEqual(asCreated(enlarged).spec?.resources, claim.spec?.resources);
  });
