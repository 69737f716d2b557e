/**
 * Implements the commands of `kubectl quorate` that ask the operator to do something. Each creates a QuorateTask or a
 * QuorateBackup, or sets `spec.paused`.
 *
 * `clusterOf` throws if the cluster does not exist, and some commands call it only for that check.
 */
import * as flag from "../../src/process/flag.ts";
import type {
  MemberStatus,
  QuorateBackup,
  QuorateTask,
  QuorateTaskSpec,
} from "../api/gen/types.ts";
import { REQUEST_NAME_MAX } from "../api/schema/shared.ts";
import { digestOf } from "../base/digest.ts";
import { QUORATE_BACKUP, QUORATE_CLUSTER, QUORATE_TASK, apiVersion } from "../kube/resources.ts";
import type { KubeObject } from "../kube/api.ts";
import { command, DATA_LOSS_FLAG, type Globals } from "./command.ts";
import { follow } from "./follow.ts";
import { describeRestorePoint, RESTORE_SOURCE_FLAGS, restoreSourceOf } from "./restore-source.ts";
import { type Session, clusterOf, refOf, usageError } from "./session.ts";
import { size } from "../../src/base/columns.ts";

type Action = Omit<QuorateTaskSpec, "clusterRef" | "ttlSecondsAfterFinished">;

export const ASK_COMMANDS = [
  command({
    words: "backup",
    usage: "CLUSTER --store STORE [--path PREFIX] | --claim CLAIM [--path FOLDER]",
    help: "creates a backup in a QuorateBackupStore or on a volume claim",
    flags: {
      store: flag.text(null, "the QuorateBackupStore to write to", { placeholder: "STORE" }),
      claim: flag.text(null, "the volume claim to write to", { placeholder: "CLAIM" }),
      path: flag.text(null, "the prefix in the store, or the folder on the volume"),
    },
    async run(session, flags, [cluster]) {
      const { store, claim, path } = flags;
      const hasBothOrNeither = (store === null) === (claim === null);
      if (hasBothOrNeither)
        throw usageError(
          "specify one destination: --store STORE (a QuorateBackupStore) or --claim CLAIM",
        );
      await clusterOf(session, cluster);
      const destination =
        store === null
          ? { pvc: { claimName: claim ?? "", ...(path === null ? {} : { subPath: path }) } }
          : { storeRef: { name: store }, ...(path === null ? {} : { path }) };
      const name = nameFor(session, cluster, "backup");
      await session.api.create<QuorateBackup>(QUORATE_BACKUP, {
        apiVersion: apiVersion(QUORATE_BACKUP),
        kind: QUORATE_BACKUP.kind,
        metadata: { name, namespace: session.namespace },
        spec: { clusterRef: { name: cluster }, destination },
      });
      session.note(`QuorateBackup ${name} created`);
      if (flags["no-wait"]) {
        session.out(`${name}\n`);
        return;
      }
      const done = await follow<QuorateBackup>(session, QUORATE_BACKUP, name, flags.timeout);
      const { revision, sizeBytes = 0, uri = "" } = done.status ?? {};
      session.out(`${name}: revision ${revision ?? "unknown"}, ${size(sizeBytes)}, ${uri}\n`);
    },
  }),
  command({
    words: "restore",
    usage:
      "CLUSTER --backup BACKUP | --at TIME | --revision REVISION | --store STORE …, and --acknowledge-data-loss",
    help: "restores the cluster's data from a backup, from a point in time in its archive, or from what 'quorate archive list' shows in a store; later writes are lost",
    flags: { ...RESTORE_SOURCE_FLAGS, ...DATA_LOSS_FLAG },
    async run(session, flags, [name]) {
      const point = describeRestorePoint(flags);
      if (!flags["acknowledge-data-loss"])
        throw usageError(
          `this deletes everything that was written to ${name} after ${point}, and wipes the disks of its members: confirm with --acknowledge-data-loss`,
        );
      const from = restoreSourceOf(flags, await clusterOf(session, name));
      await runTask(session, flags, name, "restore", {
        restore: { from, acknowledgeDataLoss: true },
      });
    },
  }),
  command({
    words: "move-leader",
    usage: "CLUSTER [MEMBER]",
    help: "transfers the leadership to the given member, or by default to the most up-to-date member",
    async run(session, flags, [name, to]) {
      await runTask(session, flags, name, "move-leader", {
        moveLeader: to === undefined ? {} : { to },
      });
    },
  }),
  command({
    words: "defrag",
    usage: "CLUSTER [MEMBER…]",
    help: "defragments the database files, one member at a time",
    async run(session, flags, [name, ...members]) {
      await runTask(session, flags, name, "defrag", {
        defragment: members.length === 0 ? {} : { members },
      });
    },
  }),
  command({
    words: "replace",
    usage: "CLUSTER MEMBER",
    help: "removes a member, deletes its volume, and adds a member with an empty volume in its place",
    async run(session, flags, [name, member]) {
      await runTask(session, flags, name, "replace", { replaceMember: { member } });
    },
  }),
  command({
    words: "move-volumes",
    usage: "CLUSTER [--allow-less-spread]",
    help: "moves the members to volumes of the class and size in spec.storage, one at a time",
    flags: {
      "allow-less-spread": flag.boolean(
        false,
        "moves even if more members then share a zone or a node",
      ),
    },
    async run(session, flags, [name]) {
      const moveVolumes = flags["allow-less-spread"] ? { allowLessSpread: true } : {};
      await runTask(session, flags, name, "move-volumes", { moveVolumes });
    },
  }),
  command({
    words: "recover",
    usage: "CLUSTER --survivor MEMBER --acknowledge-data-loss",
    help: "recovers the cluster from one member's data after the majority is permanently lost",
    flags: {
      survivor: flag.text(null, "the member whose data to keep", { placeholder: "MEMBER" }),
      ...DATA_LOSS_FLAG,
    },
    async run(session, flags, [name]) {
      const cluster = await clusterOf(session, name);
      const members = (cluster.status?.members ?? []).toSorted(byNewestLog);
      const { survivor } = flags;
      if (survivor === null) {
        const candidates = members.map(
          ({ name: pod, phase, ...log }) =>
            `${pod} (${log.outvoted === true ? "outvoted" : phase}, ${lastEntryOf(log)})`,
        );
        throw usageError(
          `specify the member whose data to keep with --survivor MEMBER; the first one has the newest log: ${candidates.join(", ")}`,
        );
      }
      const chosen = members.find((member) => member.name === survivor);
      const [newest] = members;
      if (chosen?.outvoted === true)
        session.note(`${survivor} is outvoted: its data differs from that of the majority`);
      else if (chosen !== undefined && newest !== undefined && byNewestLog(newest, chosen) < 0)
        session.note(
          `${newest.name} has newer data (${lastEntryOf(newest)}) than ${survivor} (${lastEntryOf(chosen)})`,
        );
      if (!flags["acknowledge-data-loss"])
        throw usageError(
          `this deletes everything that ${survivor} does not have, and wipes the disks of the other members: confirm with --acknowledge-data-loss`,
        );
      await runTask(session, flags, name, "recover", {
        recoverQuorum: { survivor, acknowledgeDataLoss: true },
      });
    },
  }),
  command({
    words: "pause",
    usage: "CLUSTER",
    help: "stops the operator from changing the cluster",
    run: (session, _flags, [name]) => setPaused(session, name, true),
  }),
  command({
    words: "resume",
    usage: "CLUSTER",
    help: "lets the operator change the cluster again",
    run: (session, _flags, [name]) => setPaused(session, name, false),
  }),
];

type LastEntry = Pick<MemberStatus, "raftTerm" | "raftIndex" | "outvoted">;

/**
 * Sorts the newest log first, as in Raft: by the term, then the index of the last entry. Members without a report follow, and
 * outvoted members come last.
 */
function byNewestLog(a: LastEntry, b: LastEntry): number {
  return (
    Number(a.outvoted === true) - Number(b.outvoted === true) ||
    (b.raftTerm ?? -1) - (a.raftTerm ?? -1) ||
    (b.raftIndex ?? -1) - (a.raftIndex ?? -1)
  );
}

function lastEntryOf({ raftTerm, raftIndex }: LastEntry): string {
  return raftIndex === undefined
    ? "last entry unknown"
    : `last entry ${raftIndex} of term ${raftTerm ?? "unknown"}`;
}

async function setPaused(session: Session, name: string, paused: boolean): Promise<void> {
  await clusterOf(session, name);
  await session.api.mergePatch(QUORATE_CLUSTER, refOf(session, name), { spec: { paused } });
  session.out(`${name} ${paused ? "is paused" : "is resumed"}\n`);
}

/** Creates a QuorateTask, and waits until it is done unless --no-wait is set. */
async function runTask(
  session: Session,
  flags: Globals,
  cluster: string,
  commandName: string,
  action: Action,
): Promise<void> {
  await clusterOf(session, cluster);
  const name = nameFor(session, cluster, commandName);
  await session.api.create<KubeObject & { spec: QuorateTaskSpec }>(QUORATE_TASK, {
    apiVersion: apiVersion(QUORATE_TASK),
    kind: QUORATE_TASK.kind,
    metadata: { name, namespace: session.namespace },
    spec: { clusterRef: { name: cluster }, ...action },
  });
  session.note(`QuorateTask ${name} created`);
  if (!flags["no-wait"]) await follow<QuorateTask>(session, QUORATE_TASK, name, flags.timeout);
  session.out(flags["no-wait"] ? `${name}\n` : `${name} is done\n`);
}

/** Returns a name for a task or a backup, such as `kv-defrag-20261219101459`. The current time in UTC makes it unique. */
function nameFor(session: Session, cluster: string, commandName: string): string {
  const stamp = new Date(session.time.wall()).toISOString().slice(0, 19).replaceAll(/[-:T]/g, "");
  const suffix = `-${commandName}-${stamp}`;
  const prefixLengthMax = REQUEST_NAME_MAX - suffix.length;
  if (cluster.length <= prefixLengthMax) return `${cluster}${suffix}`;
  // The cluster's name is shortened. The digest tells it apart from other clusters whose names begin in the same way.
  const digest = digestOf(cluster).slice(0, 4);
  return `${cluster.slice(0, prefixLengthMax - digest.length)}${digest}${suffix}`;
}
