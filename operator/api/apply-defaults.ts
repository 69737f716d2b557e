/**
 * Fills in the defaults of the specs of custom resources. The API server does that too, but an object may have been stored before
 * a default was added, and some defaults are known only to the operator. All functions are pure.
 */
import type {
  DefaultedBackupScheduleSpec,
  DefaultedBackupSpec,
  DefaultedBackupStoreSpec,
  DefaultedClusterSpec,
  DefaultedTLSSpec,
  DefaultedTaskSpec,
  DefaultedUserSpec,
  QuorateBackupScheduleSpec,
  QuorateBackupSpec,
  QuorateBackupStoreSpec,
  QuorateClusterSpec,
  QuorateTaskSpec,
  QuorateUserSpec,
} from "./gen/types.ts";
import { BACKUP_SPEC, SCHEDULE_SPEC, STORE_SPEC } from "./schema/backup.ts";
import { CLUSTER_SPEC } from "./schema/cluster-spec.ts";
import { tls } from "./schema/cluster-tls.ts";
import { fillIn } from "./schema/fill-in.ts";
import type { JsonObject, ObjectNode } from "./schema/node.ts";
import { TASK_SPEC } from "./schema/task.ts";
import { USER_SPEC } from "./schema/user.ts";

/** The cast is safe because the types in `gen/` are generated from the same schemas. */
function fillDefaults<T>(schema: ObjectNode, spec: object): T {
  return fillIn(schema, spec as JsonObject, "all") as T;
}

/** Returns a cluster's spec with all defaults. The result has `tls` unless `unsafe.plaintext` is true. */
export function withDefaults(spec: QuorateClusterSpec): DefaultedClusterSpec {
  const complete = fillDefaults<DefaultedClusterSpec>(CLUSTER_SPEC, spec);
  if (complete.tls !== undefined || complete.unsafe.plaintext) return complete;
  return { ...complete, tls: defaultTls() };
}

/** The TLS settings of a spec without `tls`. */
export function defaultTls(): DefaultedTLSSpec {
  return fillDefaults<DefaultedTLSSpec>(tls, {});
}

export function withBackupDefaults(spec: QuorateBackupSpec): DefaultedBackupSpec {
  return fillDefaults(BACKUP_SPEC, spec);
}

export function withScheduleDefaults(spec: QuorateBackupScheduleSpec): DefaultedBackupScheduleSpec {
  return fillDefaults(SCHEDULE_SPEC, spec);
}

export function withStoreDefaults(spec: QuorateBackupStoreSpec): DefaultedBackupStoreSpec {
  return fillDefaults(STORE_SPEC, spec);
}

export function withTaskDefaults(spec: QuorateTaskSpec): DefaultedTaskSpec {
  return fillDefaults(TASK_SPEC, spec);
}

export function withUserDefaults(spec: QuorateUserSpec): DefaultedUserSpec {
  return fillDefaults(USER_SPEC, spec);
}
