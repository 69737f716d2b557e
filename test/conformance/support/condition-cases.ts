/** Conditions of the operator's resources, and the alerts that they raise if they last. */
import type { Labels } from "../../support/pod-monitor.ts";

export interface ConditionCase {
  /** A QuorateCluster by default. */
  readonly kind?: string;
  /** Each has the form "TYPE STATUS REASON". */
  readonly conditions: readonly string[];
  /** The labels of each alert, besides those that name the resource. */
  readonly fires: readonly Labels[];
}

const NOT_READY = { alertname: "QuorateClusterNotReady" };
const RESOURCE_NOT_READY = { alertname: "QuorateResourceNotReady" };

const quiet = (...conditions: string[]): ConditionCase => ({ conditions, fires: [] });

function needsAttention(text: string): ConditionCase {
  const [condition = "", , reason = ""] = text.split(" ");
  return {
    conditions: [text],
    fires: [{ alertname: "QuorateClusterNeedsAttention", condition, reason }],
  };
}

function stalled(kind: string, reason: string, ...others: string[]): ConditionCase {
  const conditions = [`Stalled True ${reason}`, ...others];
  return { kind, conditions, fires: [{ alertname: "QuorateResourceStalled", reason }] };
}

export const CONDITION_CASES: readonly ConditionCase[] = [
  quiet(
    "Ready True AllMembers",
    "Stalled False None",
    "Degraded False None",
    "QuorumLost False None",
    "AccessAtRisk False None",
  ),
  quiet(
    "MemoryPressure False None",
    "SpaceLow False None",
    "TopologySatisfied Unknown ZonesUnknown",
    "TLSReady False Plaintext",
    "Following False Done",
  ),

  {
    conditions: ["Ready False RollFailed", "Stalled True RollFailed"],
    fires: [NOT_READY, { alertname: "QuorateClusterStalled", reason: "RollFailed" }],
  },
  {
    conditions: ["Ready Unknown ReconcileFailed", "Stalled True ReconcileFailed"],
    fires: [NOT_READY, { alertname: "QuorateClusterStalled", reason: "ReconcileFailed" }],
  },
  { conditions: ["Ready False AwaitMembers"], fires: [NOT_READY] },
  { conditions: ["Ready False StoppingPods"], fires: [NOT_READY] },
  { conditions: ["Ready False AwaitWindow", "Degraded True MembersAbsent"], fires: [NOT_READY] },
  quiet("Ready False AwaitWindow", "Degraded False None"),
  quiet("Ready True Hibernating", "Available False NoQuorum"),
  quiet("Ready False Hibernating"),
  quiet("Ready False Frozen", "Degraded True MembersAbsent"),
  quiet("Ready False NotBegun", "Reconciling False Paused"),

  { conditions: ["QuorumLost True Suspected"], fires: [{ alertname: "QuorateQuorumLost" }] },
  quiet("QuorumLost False Transient"),
  {
    conditions: ["AccessAtRisk True SharedAuthority"],
    fires: [{ alertname: "QuorateAccessAtRisk", reason: "SharedAuthority" }],
  },
  needsAttention("MemoryPressure True KeysNearLimit"),
  needsAttention("SpaceLow True NoRoomToRestore"),
  quiet("TopologySatisfied False ZoneHoldsMajority"),
  needsAttention("TLSReady False RefusedCertificate"),
  needsAttention("TLSReady False AwaitCertificate"),
  needsAttention("Following False TooFarBehind"),

  stalled("QuorateUser", "NotRevoked", "Ready False NotRevoked"),
  stalled("QuorateBackupStore", "AccessDenied", "Ready False AccessDenied"),
  stalled("QuorateTask", "Failed", "Failed True Failed"),
  stalled("QuorateBackup", "ReconcileFailed", "Failed False Pending"),
  { kind: "QuorateBackup", ...quiet("Stalled True StoreFull", "Failed True StoreFull") },

  { kind: "QuorateUser", conditions: ["Ready False MembersRefused"], fires: [RESOURCE_NOT_READY] },
  {
    kind: "QuorateBackupStore",
    conditions: ["Ready False Unreachable"],
    fires: [RESOURCE_NOT_READY],
  },
  {
    kind: "QuorateBackup",
    conditions: ["Reconciling True JobExists"],
    fires: [RESOURCE_NOT_READY],
  },
  { kind: "QuorateBackup", conditions: ["Reconciling True Deleting"], fires: [RESOURCE_NOT_READY] },
  { kind: "QuorateUser", ...quiet("Ready True CanLogIn", "Stalled False CanLogIn") },
  { kind: "QuorateUser", ...quiet("Ready False ClusterNotReady") },
  { kind: "QuorateBackup", ...quiet("Reconciling True Running") },
  { kind: "QuorateBackup", ...quiet("Reconciling True Hibernating") },
  { kind: "QuorateTask", ...quiet("Reconciling True Running", "Stalled False Running") },
];
