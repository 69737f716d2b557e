/**
 * A Kubernetes as many companies have it: every node is tainted, and admission policies demand labels, limits, and user ids of
 * the namespace's range. The documented settings are enough for the operator, its clusters, and all Jobs.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { GIVE_UP_ANNOTATION } from "../../operator/backup/names.ts";
import { parse } from "yaml";
import {
  NODE,
  POD,
  QUORATE_BACKUP,
  SECURITY_CONTEXT_CONSTRAINTS,
} from "../../operator/kube/resources.ts";
import type { KubeObject } from "../../operator/kube/api.ts";
import { ROOT } from "../support/scan.ts";
import { api, eventually } from "./support/api.ts";
import { completed, makeBackup } from "./support/backups.ts";
import { ClusterUnderTest, nodeNames } from "./support/cluster.ts";
import { OPERATOR_NAMESPACE, createNamespace, helm, installOperator } from "./support/operator.ts";
import { installKind, removeKind } from "../support/kinds.ts";
import { DEMANDED_LABELS, demand, demandNothing } from "../support/strict-policies.ts";
import { createClaim } from "./support/toolbox.ts";

const NAMESPACE = "e2e-strict";
const SHELF = { namespace: NAMESPACE, name: "shelf" };
const TAINT = { key: "dedicated", value: "storage", effect: "NoSchedule" };
const BACKUP = { namespace: NAMESPACE, name: "by-hand" };

function sampleSpec(): object {
  const text = readFileSync(join(ROOT, "manifests/samples/cluster-strict.yaml"), "utf8");
  return { ...(parse(text) as { spec: object }).spec, storage: { size: "1Gi" }, server: {} };
}

async function taint(taints: readonly object[] | null): Promise<void> {
  for (const name of await nodeNames())
    await api.mergePatch(NODE, { namespace: null, name }, { spec: { taints } });
}

describe("in a Kubernetes with strict policies and tainted nodes", () => {
  let cluster: ClusterUnderTest;

  before(async () => {
    await createNamespace(OPERATOR_NAMESPACE);
    await createNamespace(NAMESPACE);
    // By this kind the operator knows that Kubernetes assigns user ids.
    await installKind(api, SECURITY_CONTEXT_CONSTRAINTS);
    await demand(api, [OPERATOR_NAMESPACE, NAMESPACE]);
    await taint([TAINT]);
  });
  after(async () => {
    await taint(null);
    await demandNothing(api);
    await removeKind(api, SECURITY_CONTEXT_CONSTRAINTS);
    await installOperator();
    await cluster.remove();
  });

  it("the operator starts", async () => {
    const tolerations = Object.entries(TAINT).map(([k, v]) => `tolerations[0].${k}=${v}`);
    const labels = Object.entries(DEMANDED_LABELS).map(
      ([key, value]) => `commonLabels.${key.replaceAll(".", "\\.")}=${value}`,
    );
    await installOperator(...tolerations, ...labels);
  });

  it("a cluster starts", async () => {
    cluster = await ClusterUnderTest.create(NAMESPACE, sampleSpec());
    await cluster.ready(120_000);
  });

  it("a backup is taken, restored, and deleted", async () => {
    await createClaim(SHELF, DEMANDED_LABELS);
    await makeBackup(BACKUP, { pvc: { claimName: SHELF.name } }, "Delete");
    await completed(BACKUP, 120_000);
    const bootstrap = { restoreFrom: { backupRef: { name: BACKUP.name } } };
    const copy = await cluster.sibling("copy", {
      ...sampleSpec(),
      replicas: 1,
      bootstrap,
    });
    await copy.ready(120_000);
    await copy.unmake();
    await api.mergePatch(QUORATE_BACKUP, BACKUP, {
      metadata: { annotations: { [GIVE_UP_ANNOTATION]: "true" } },
    });
    await api.delete(QUORATE_BACKUP, BACKUP);
    await eventually("the backup is gone", QUORATE_BACKUP, BACKUP, (b) => b === null, 120_000);
  });

  it("the chart's own test passes", async () => {
    const { code, stdout, stderr } = await helm(
      "test",
      "quorate-operator",
      "--namespace",
      OPERATOR_NAMESPACE,
      "--timeout=180s",
    );
    assert.equal(code, 0, stdout + stderr);
  });

  it("no pod runs as a user of its own choice", async () => {
    type Pod = KubeObject & { spec: { securityContext: { runAsUser?: number } } };
    const { items } = await api.list<Pod>(POD, { namespace: NAMESPACE });
    const users = new Set(items.map(({ spec }) => spec.securityContext.runAsUser));
    assert.deepEqual([...users], [1_000_650_000]);
  });
});
