/** The commands `kubectl quorate status` and `members`, which print what the operator wrote into the status of clusters. */
import { fitText } from "../../src/base/terminal-text.ts";
import type {
  Condition,
  MemberStatus,
  OperationStatus,
  QuorateCluster,
  QuorateTask,
} from "../api/gen/types.ts";
import { isOver } from "../cluster/model/task-status.ts";
import { KubeError } from "../kube/api.ts";
import { QUORATE_CLUSTER } from "../kube/resources.ts";
import { findOperation } from "../api/operations.ts";
import { findCondition } from "../api/conditions.ts";
import { archiveText } from "./archive.ts";
import { tasksOf } from "./cancel.ts";
import { command, type Globals } from "./command.ts";
import { readOperatorState } from "./operator-state.ts";
import { type Session, clusterOf } from "./session.ts";
import { troublesOf } from "./troubles.ts";
import { age, columns, size } from "../../src/base/columns.ts";

/** The default of `spec.replicas`. */
const DEFAULT_REPLICAS = 3;

export const SHOW_COMMANDS = [
  command({
    words: "status",
    usage: "[CLUSTER]",
    help: "shows the problems and the state of one cluster, or lists all clusters in a namespace",
    async run(session, flags, [name]) {
      if (name === undefined) {
        await listClusters(session, flags);
        return;
      }
      const cluster = await clusterOf(session, name);
      session.out(
        flags.output === "json" ? json(cluster) : await describeCluster(session, cluster),
      );
    },
  }),
  command({
    words: "members",
    usage: "CLUSTER",
    help: "shows the role, phase and health of each member",
    async run(session, flags, [name]) {
      const cluster = await clusterOf(session, name);
      const members = cluster.status?.members ?? [];
      const operator = await readOperatorState(session, cluster);
      if (operator.isAbsent) session.note(`operator: ${operator.text}`);
      session.out(flags.output === "json" ? json(members) : memberTable(members, session.columns));
    },
  }),
];

async function listClusters(session: Session, flags: Globals): Promise<void> {
  const namespace = flags["all-namespaces"] ? null : session.namespace;
  const { items } = await session.api.list<QuorateCluster>(QUORATE_CLUSTER, { namespace });
  if (flags.output === "json") {
    session.out(json(items));
    return;
  }
  if (items.length === 0) {
    session.note(namespace === null ? "no clusters" : `no clusters in ${namespace}`);
    return;
  }
  const now = session.time.wall();
  const titles = ["NAME", "READY", "STATUS", "VERSION", "LEADER", "OPERATION", "AGE"];
  const operators = await Promise.all(
    items.map(async (each) => await readOperatorState(session, each)),
  );
  const moves = await Promise.all(items.map(async (each) => await fetchVolumeMove(session, each)));
  const rows = items.map((cluster, at) => {
    const { metadata, status } = cluster;
    const textWithoutOperation = isRunning(moves[at]) ? "MoveVolumes" : "";
    const cells = [
      metadata.name,
      `${status?.readyReplicas ?? 0}/${memberCount(cluster)}`,
      headline(cluster, operators[at]?.isAbsent === true),
      status?.version ?? "",
      status?.leader ?? "",
      status?.operation === undefined
        ? textWithoutOperation
        : [status.operation.type, status.operation.member].filter(Boolean).join(" "),
      age(now - Date.parse(metadata.creationTimestamp ?? "")),
    ];
    return flags["all-namespaces"] ? [metadata.namespace ?? "", ...cells] : cells;
  });
  session.out(
    columns(flags["all-namespaces"] ? ["NAMESPACE", ...titles] : titles, rows, session.columns),
  );
}

/** Returns the number of members to show. During a surge or a scale-in, there are more pods than the spec asks for. */
function memberCount({ spec, status }: QuorateCluster): number {
  return Math.max(spec.replicas ?? DEFAULT_REPLICAS, status?.replicas ?? 0);
}

/**
 * Resolves to the unfinished task that moves the members to new volumes, if there is one and the user may list tasks. The
 * cluster's status does not show such a move, because it shows one operation at a time, and a move consists of several.
 */
async function fetchVolumeMove(
  { api }: Session,
  { metadata }: QuorateCluster,
): Promise<QuorateTask | undefined> {
  try {
    const tasks = await tasksOf({ api, namespace: metadata.namespace ?? "" }, metadata.name);
    const moves = tasks.filter((task) => task.spec.moveVolumes !== undefined && !isOver(task));
    return moves.find(isRunning) ?? moves[0];
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "forbidden") return undefined;
    throw thrown;
  }
}

function isRunning(task: QuorateTask | undefined): boolean {
  return task?.status?.phase === "Running";
}

/** The state of a cluster in a word or two. */
function headline({ metadata, spec, status }: QuorateCluster, hasNoOperator: boolean): string {
  if (hasNoOperator) return "Unknown: no operator";
  const trueCondition = (type: string): Condition | undefined =>
    status?.conditions?.find((each) => each.type === type && each.status === "True");
  if (trueCondition("QuorumLost") !== undefined) return "QuorumLost";
  if (spec.paused === true) return "Paused";
  if ((status?.observedGeneration ?? 0) < (metadata.generation ?? 0)) return "SpecNotSeenYet";
  if (trueCondition("Stalled") !== undefined)
    return `Stalled: ${trueCondition("Stalled")?.reason ?? ""}`;
  const ready = findCondition(status?.conditions, "Ready");
  // A hibernating cluster, which is scaled to 0 members, can be Ready too, but is shown as Hibernating.
  if (ready?.status === "True" && ready.reason !== "Hibernating") return "Ready";
  return ready?.reason ?? "Unknown";
}

async function describeCluster(session: Session, cluster: QuorateCluster): Promise<string> {
  const operator = await readOperatorState(session, cluster);
  const volumes = volumesText(cluster, await fetchVolumeMove(session, cluster));
  const now = session.time.wall();
  const { metadata, spec, status } = cluster;
  const { operation, backup, alarms = [] } = status ?? {};
  const quota = status?.dbQuota === undefined ? "" : ` of ${sizeText(status.dbQuota, "")}`;
  const rows: readonly (readonly [string, string])[] = [
    [
      "Cluster",
      `${metadata.namespace ?? ""}/${metadata.name}, id ${status?.clusterID ?? "unknown"}`,
    ],
    ["Status", headline(cluster, operator.isAbsent)],
    ["Operator", operator.text],
    ["Members", membersText(cluster)],
    ["Endpoint", status?.endpoint ?? "unknown"],
    ["Version", versionText(cluster)],
    ["Database", sizeText(status?.dbSize, "unknown") + quota],
    ...(memberCount(cluster) < 2 ? [] : [["Compared", comparisonText(cluster, now)] as const]),
    ...(alarms.length === 0 ? [] : [["Alarms", alarms.join(", ")] as const]),
    ...(volumes === null ? [] : [["Volumes", volumes] as const]),
    ...(operation === undefined ? [] : [["Operation", operationText(operation, now)] as const]),
    [
      "Backup",
      backup?.lastSuccess === undefined
        ? "none"
        : `${backup.name ?? ""} ${age(now - Date.parse(backup.lastSuccess))} ago, revision ${backup.revision ?? "unknown"}`,
    ],
    ...(spec.archive === undefined
      ? []
      : [["Archive", archiveText(status?.archive ?? {}, now)] as const]),
  ];
  const summary = rows.map(([title, text]) =>
    fitText(`${title.padEnd(10)} ${text.trim()}\n`, session.columns),
  );
  return [
    ...problemTables(cluster, session.columns),
    summary.join(""),
    ...setAsideTexts(cluster),
  ].join("\n");
}

/** The commands are not wrapped, so that they can be copied. */
function setAsideTexts({ status }: QuorateCluster): string[] {
  return (status?.setAside ?? []).map(
    ({ cause, member, size, time, revision, restoreCommand, deleteCommand }) => {
      const when = `${time === undefined ? "" : ` at ${time}`}${revision === undefined ? "" : `, revision ${revision}`}`;
      return `Set aside  ${sizeText(size, "")} on ${member}, from before a ${cause.toLowerCase()}${when}\n  restore  ${restoreCommand}\n  delete   ${deleteCommand}\n`;
    },
  );
}

function comparisonText({ status }: QuorateCluster, now: number): string {
  const { lastTime, membersDiffer = false } = status?.comparison ?? {};
  const when = lastTime === undefined ? "unknown" : `${age(now - Date.parse(lastTime))} ago`;
  return membersDiffer ? `${when}; the members differ` : when;
}

function membersText(cluster: QuorateCluster): string {
  const { replicas = DEFAULT_REPLICAS } = cluster.spec;
  const { readyReplicas = 0, leader = "unknown" } = cluster.status ?? {};
  const count = memberCount(cluster);
  const desired = count === replicas ? "" : ` (spec.replicas is ${replicas})`;
  return `${readyReplicas} of ${count} ready${desired}, leader ${leader}`;
}

/**
 * Returns the text about a move to new volumes, or else about outdated volumes, which no longer match `spec.storage`. Returns
 * null if there is neither.
 */
function volumesText(
  { metadata, status }: QuorateCluster,
  move: QuorateTask | undefined,
): string | null {
  if (move !== undefined) {
    const state = `the QuorateTask ${move.metadata.name} is ${isRunning(move) ? "running" : "pending"}`;
    return move.status?.message === undefined ? state : `${state}: ${move.status.message}`;
  }
  const outdated = status?.outdatedVolumes ?? [];
  return outdated.length === 0
    ? null
    : `outdated on ${outdated.join(", ")}: kubectl quorate move-volumes ${metadata.name} -n ${metadata.namespace ?? ""}`;
}

/** The conditions and the members that need attention. A healthy cluster has neither table. */
function problemTables({ spec, status }: QuorateCluster, width: number | null): string[] {
  const conditions = troublesOf(status?.conditions ?? [], spec.replicas === 0).map((each) => [
    each.type,
    each.status,
    each.reason,
    each.message,
  ]);
  const members = spec.replicas === 0 ? [] : (status?.members ?? []).filter(({ ready }) => !ready);
  return [
    ...(conditions.length === 0
      ? []
      : [columns(["CONDITION", "STATUS", "REASON", "MESSAGE"], conditions, width)]),
    ...(members.length === 0 ? [] : [memberTable(members, width)]),
  ];
}

/**
 * Returns the text for an operation. A waiting operation has a message, which is shown with its step. Otherwise the text gives
 * the purpose of the operation, which tells a user more than the internal name of the step.
 */
function operationText(
  { type, member, step, startedAt, message }: OperationStatus,
  now: number,
): string {
  const what = member === undefined ? type : `${type} ${member}`;
  const duration = `for ${age(now - Date.parse(startedAt))}`;
  if (message !== undefined) return `${what} at ${step} ${duration}: ${message}`;
  return `${what} ${duration}: ${findOperation(type)?.means ?? step}`;
}

function versionText({ status }: QuorateCluster): string {
  const { version = "unknown", targetVersion = version, commit } = status ?? {};
  const build = commit === undefined ? version : `${version} (commit ${commit})`;
  return version === targetVersion ? build : `${build}, updating to ${targetVersion}`;
}

function memberTable(members: readonly MemberStatus[], width: number | null): string {
  // The status has each member's last log entry only while there is no leader.
  const hasLogs = members.some(({ raftIndex }) => raftIndex !== undefined);
  const titles = [
    "MEMBER",
    "ID",
    "ROLE",
    "PHASE",
    "READY",
    "DB SIZE",
    ...(hasLogs ? ["TERM/INDEX"] : []),
    "NODE",
    "ZONE",
    "REASON",
  ];
  const rows = members.map((member) => [
    member.name,
    member.id ?? "",
    member.leader ? "Leader" : member.role,
    member.phase,
    member.ready ? "yes" : "no",
    sizeText(member.dbSize, ""),
    ...(hasLogs ? [logText(member)] : []),
    member.node ?? "",
    member.zone ?? "",
    member.reason ?? "",
  ]);
  return columns(titles, rows, width);
}

function logText({ raftTerm, raftIndex }: MemberStatus): string {
  return raftIndex === undefined ? "" : `${raftTerm ?? "?"}/${raftIndex}`;
}

/** The operator writes sizes as quantities; plain numbers are bytes. */
function sizeText(quantity: string | number | undefined, missing: string): string {
  if (quantity === undefined) return missing;
  return typeof quantity === "number" ? size(quantity) : quantity;
}

function json(value: unknown): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}
