/** The controller of QuorateCluster and QuorateTask: which objects it watches, and how it reconciles. */
import { randomUUID } from "node:crypto";
import {
  CONFIG_MAP,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  SERVICE,
  STATEFUL_SET,
} from "../kube/resources.ts";
import type { QuorateBackup, QuorateTask } from "../api/gen/types.ts";
import { ownImage, ownTag } from "../runtime/config.ts";
import type { ControllerDefinition } from "../runtime/context.ts";
import { STANDARD_FAILURE_CONDITIONS } from "../runtime/failures.ts";
import type { KubeObject, Resource } from "../kube/api.ts";
import { type Source, keyInLabel, ownKey } from "../kube/runner.ts";
import { MemberAdminPool } from "../members/client.ts";
import type { Action } from "./model/action.ts";
import { NEWEST_LAYOUT } from "./objects/layout.ts";
import { CLUSTER_LABEL } from "./model/names.ts";
import type { BackupPorts } from "./model/backup-port.ts";
import { type ClusterReconciler, reconcileCluster } from "./reconcile.ts";

/** Secrets are not watched, since the operator may not list them. Each reconcile reads the few that it needs. */
const OWNED: readonly Resource[] = [
  STATEFUL_SET,
  POD,
  PERSISTENT_VOLUME_CLAIM,
  CONFIG_MAP,
  SERVICE,
  POD_DISRUPTION_BUDGET,
  JOB,
];

/** The number of concurrent reconciles, regardless of `--workers`. They spend most of their time waiting for members. */
const WORKERS = 8;

/** Watched objects only say which cluster to reconcile, so only their metadata is kept. */
function metadataOnly({ apiVersion, kind, metadata }: KubeObject): KubeObject {
  return { apiVersion, kind, metadata };
}

/** Watches the objects of a resource that have the cluster label, and reconciles the cluster that the label names. */
function sourceByClusterLabel(resource: Resource): Source {
  return {
    resource,
    labelSelector: CLUSTER_LABEL,
    trim: metadataOnly,
    keysOf: keyInLabel(CLUSTER_LABEL),
  };
}

/** Returns the key (`namespace/name`) of the cluster to reconcile when a task or a backup changes. */
const keyOfClusterRef: Source["keysOf"] = (object) => {
  const { metadata, spec } = object as QuorateBackup | QuorateTask;
  return metadata.namespace === undefined ? [] : [`${metadata.namespace}/${spec.clusterRef.name}`];
};

/** `restores` gives a reconcile its access to the code in `operator/backup`, for example to restore a cluster. */
export function clusterController(restores: BackupPorts): ControllerDefinition {
  return {
    name: "clusters",
    onFailure: STANDARD_FAILURE_CONDITIONS,
    workers: WORKERS,
    sources: [
      { resource: QUORATE_CLUSTER, keysOf: ownKey },
      { resource: QUORATE_TASK, keysOf: keyOfClusterRef },
      { resource: QUORATE_BACKUP, keysOf: keyOfClusterRef },
      ...OWNED.map(sourceByClusterLabel),
    ],
    build: ({ api, config, logger, recorder, gauges, time, version }) => {
      // The clients with which the operator connects to members, one for each cluster.
      const admins = new MemberAdminPool();
      const reconciler: ClusterReconciler = {
        kube: api,
        admins,
        restores,
        recorder,
        gauges,
        setbacks: new Map(),
        unhealthyTimes: new Map(),
        hashing: new Map(),
        defaults: {
          version: ownTag(config, version),
          repository: config.repository,
          image: ownImage(config, version),
          pullsDefaultImage: config.pullsDefaultImage,
          layoutRevision: NEWEST_LAYOUT,
          clusterDomain: config.clusterDomain,
          namespace: config.namespace,
          ...(config.election === null
            ? {}
            : { lease: `${config.election.namespace}/${config.election.name}` }),
        },
        now: () => time.wall(),
        entropy: () => randomUUID(),
        onAction: ({ namespace, name }, action) => {
          if (action.kind === "settled" || action.kind === "wait") return;
          logger.info(
            { cluster: `${namespace}/${name}`, ...describeAction(action) },
            "performing action",
          );
        },
      };
      return {
        reconcile: async (ref) => await reconcileCluster(reconciler, ref),
        close: async () => {
          admins.close();
          await Promise.resolve();
        },
      };
    },
  };
}

/** Log fields for an action. They never contain what a Secret holds. */
export function describeAction(action: Action): Record<string, unknown> {
  switch (action.kind) {
    case "journal": {
      // `revision` counts the writes of the journal.
      const { operation, revision } = action.document;
      const step = operation === null ? {} : { operation: operation.type, step: operation.step };
      return { action: action.kind, revision, ...step };
    }
    case "apply":
      return {
        action: action.kind,
        objects: action.objects.map(({ object }) => `${object.kind}/${object.metadata.name}`),
      };
    case "metadata":
      return {
        action: action.kind,
        objects: action.changes.map(({ resource, name }) => `${resource.kind}/${name}`),
      };
    case "issue":
      return { action: action.kind, secret: action.leaf.secret };
    case "resizePod":
      // Leaves out the containers' environment variables.
      return { action: action.kind, name: action.name };
    case "savePasswords":
      // Logs only the number of passwords.
      return { action: action.kind, passwords: action.passwords.length };
    case "compact":
    case "defragment":
    case "enableAuth": {
      // Leaves out `afterwards`, which is the whole journal to write once the action has succeeded.
      const { afterwards: _afterwards, kind, ...rest } = action;
      return { action: kind, ...rest };
    }
    default: {
      const { kind, ...rest } = action;
      return { action: kind, ...rest };
    }
  }
}
