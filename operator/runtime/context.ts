/** The definition of a controller, and what the operator passes to it. */
import type { Logger, Random } from "../../src/base/ports.ts";
import type { ConditionStatus, Reason, ConditionType } from "../api/conditions.ts";
import type { OperatorConfig } from "./config.ts";
import type { KubeApi, ObjectRef, KubeObject } from "../kube/api.ts";
import type { Reconcile, Source } from "../kube/runner.ts";
import type { Time } from "../../src/process/time.ts";

/** The state of a cluster's backups, for the operator's metrics. */
export interface ClusterBackups {
  /** Seconds since 1970; null: no backup has succeeded yet. */
  readonly lastSuccessSeconds: number | null;
  /** Null: unknown, or no schedule requires a backup. */
  readonly healthy: boolean | null;
  /** Whether the archive is up to date; null: there is none, or the cluster hibernates. */
  readonly archived: boolean | null;
  /** Whether the cluster has the condition HistoryLeftBehind. */
  readonly hasLeftHistoryBehind: boolean;
}

/** The state of a schedule's backups, for the operator's metrics. */
export interface ScheduleBackups {
  /** Name of the cluster that the schedule backs up. */
  readonly cluster: string;
  readonly lastSuccessSeconds: number | null;
  /** Null: the schedule is suspended or has no next time. */
  readonly intervalSeconds: number | null;
}

/** Sets the metrics of backups. `backups` is null if the object was deleted. */
export interface BackupGauges {
  cluster(ref: ObjectRef, backups: ClusterBackups | null): void;
  schedule(ref: ObjectRef, backups: ScheduleBackups | null): void;
}

/** Records Kubernetes events. Never fails and never waits. */
export interface Recorder {
  /** `note` is a sentence. Repetitions within some minutes become a count in one event. */
  event(about: KubeObject, type: "Normal" | "Warning", reason: Reason, note: string): void;
}

export interface OperatorContext {
  readonly api: KubeApi;
  readonly time: Time;
  readonly random: Random;
  readonly logger: Logger;
  readonly recorder: Recorder;
  readonly gauges: BackupGauges;
  readonly config: OperatorConfig;
  /** Version of the operator, and the default version of members. */
  readonly version: string;
}

/** Built when the operator starts. Reconciles begin when it becomes the leader. */
export interface BuiltController {
  readonly reconcile: Reconcile;
  /** Closes connections. Called when no reconcile is running. */
  readonly close?: () => Promise<void>;
}

/**
 * The status that each type of condition gets while an object's reconciles fail, such as `{ Ready: "Unknown", Stalled: "True" }`.
 * Stalled is always set. Any other condition is set only if the object already has it.
 */
export type FailureConditions = Partial<Record<ConditionType, ConditionStatus>>;

export interface ControllerDefinition {
  readonly name: string;
  /** The first source is the kind that the controller reconciles. */
  readonly sources: readonly Source[];
  /** Objects reconciled at the same time; by default the value of --workers. */
  readonly workers?: number;
  /** What the status says while the reconciles of an object keep failing; absent if the kind has no conditions. */
  readonly onFailure?: FailureConditions;
  readonly build: (context: OperatorContext) => BuiltController;
}
