/**
 * Exports what the statuses of the operator's resources say. Each scrape reads the watched objects, so a series ends as soon as
 * its object is deleted or its condition changes.
 */
import type { Registry } from "prom-client";
import { type Labels, type Sample, exposeLabeled } from "../src/process/metrics.ts";
import type { ComparisonStatus, Condition, QuorateCluster } from "./api/gen/types.ts";
import type { KubeObject, Resource } from "./kube/api.ts";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  QUORATE_USER,
} from "./kube/resources.ts";

/** Returns the objects of a kind. */
export type Watched = (kind: Resource) => readonly KubeObject[];

const KINDS: readonly Resource[] = [
  QUORATE_CLUSTER,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_TASK,
  QUORATE_USER,
];

interface ClusterSpecific {
  readonly clusterRef?: { readonly name: string };
}

/** The fields that are read from an object of any kind. */
interface CustomObject extends KubeObject {
  readonly spec?: ClusterSpecific & {
    readonly backupTemplate?: { readonly spec: ClusterSpecific };
  };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

export function exposeStatuses(registry: Registry, watched: Watched): void {
  exposeLabeled(
    registry,
    "gauge",
    "quorate_operator_condition",
    "Always 1. There is one series for each condition of each resource, with its present status (True, False, or Unknown) and reason. A QuorateBackupStore belongs to no cluster.",
    ["kind", "namespace", "name", "quorate_io_cluster", "condition", "status", "reason"],
    () => KINDS.flatMap((kind) => watched(kind).flatMap((object) => conditionsOf(kind, object))),
  );

  const exposeComparisons = (
    name: string,
    help: string,
    valueOf: (comparison: ComparisonStatus) => number | null,
  ): void =>
    exposeLabeled(registry, "gauge", name, help, ["namespace", "quorate_io_cluster"], () =>
      (watched(QUORATE_CLUSTER) as readonly QuorateCluster[]).flatMap(
        ({ metadata, status }): Sample[] => {
          const value = status?.comparison === undefined ? null : valueOf(status.comparison);
          const labels = { namespace: metadata.namespace ?? "", quorate_io_cluster: metadata.name };
          return value === null ? [] : [[labels, value]];
        },
      ),
    );
  exposeComparisons(
    "quorate_operator_cluster_members_differ",
    "1 if the operator has found that the members of a cluster have different data, else 0. Absent before the first comparison.",
    ({ membersDiffer }) => Number(membersDiffer),
  );
  exposeComparisons(
    "quorate_operator_cluster_last_comparison_timestamp_seconds",
    "Time at which the operator last compared the data of a cluster's members.",
    ({ lastTime }) => (lastTime === undefined ? null : Date.parse(lastTime) / 1000),
  );
}

function conditionsOf(resource: Resource, { metadata, spec, status }: CustomObject): Sample[] {
  const { namespace = "", name } = metadata;
  const { clusterRef } = spec?.backupTemplate?.spec ?? spec ?? {};
  const cluster = resource === QUORATE_CLUSTER ? name : (clusterRef?.name ?? "");
  const labels: Labels = { kind: resource.kind, namespace, name, quorate_io_cluster: cluster };
  return (status?.conditions ?? []).map((each) => [
    { ...labels, condition: each.type, status: each.status, reason: each.reason },
    1,
  ]);
}
