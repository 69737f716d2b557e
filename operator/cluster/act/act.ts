/**
 * Carries out one action. Destructive ones first read the cluster, the journal and the StatefulSet again. If those have changed
 * since the plan was made, the action fails with a "conflict".
 */
import { unreachable } from "../../../src/base/assert.ts";
import type { Admin } from "../../members/port.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  SECRET,
  STATEFUL_SET,
  apiVersion,
} from "../../kube/resources.ts";
import type { QuorateCluster, QuorateTask } from "../../api/gen/types.ts";
import {
  type KubeApi,
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Preconditions,
} from "../../kube/api.ts";
import { setFinalizer } from "../../kube/finalizer.ts";
import type { Action, TaskProgress } from "../model/action.ts";
import { metadataOf } from "../objects/owned.ts";
import { FINALIZER } from "../plan/deletion.ts";
import { belongsTo } from "../model/drift.ts";
import type { ObservedState } from "../model/observed-state.ts";
import type { Journal } from "../model/journal.ts";
import { certificateSecret, createdCa, passwordSecret, rotatedCa } from "./issue-certificates.ts";
import { JOURNAL_KEY, JOURNAL_REVISION, type Observer, readBootFiles } from "../observe/observe.ts";
import type { BackupPort } from "../model/backup-port.ts";
import { clusterNames } from "../model/names.ts";
import { resizePatch } from "../model/pod-resources.ts";
import { claimPatch } from "../model/volumes.ts";
import type { ConfigMap, Secret, StatefulSet } from "../model/kube-types.ts";
import { type RestoreAction, performRestore } from "./restore-jobs.ts";
import { taskStatus } from "../model/task-status.ts";
import { isSameAddress } from "../model/transport.ts";
import { REMEDIES } from "../model/remedies.ts";
import { savedAmong } from "../model/passwords.ts";
import { rootPasswordIn, savedPasswords } from "../plan/root-password.ts";

interface Actor {
  readonly kube: KubeApi;
  readonly admin: Admin;
  readonly restores: BackupPort;
  readonly observed: ObservedState;
}

/** Rejects with any error of the action; the next reconcile decides again. */
export async function act(
  { kube, restores }: Observer,
  admin: Admin,
  observed: ObservedState,
  action: Action,
): Promise<void> {
  const actor: Actor = { kube, admin, observed, restores: restores(kube) };
  switch (action.kind) {
    case "wait":
    case "settled":
      return;
    case "memberAdd":
    case "memberMove":
    case "memberPromote":
    case "memberRemove":
    case "moveLeader":
    case "compact":
    case "defragment":
    case "disarm":
    case "choosePassword":
    case "enableAuth":
    case "beginFollowing":
      return await actOnMembers(actor, action);
    case "deletePod":
    case "deleteClaim":
    case "orphanStatefulSet":
    case "deleteStatefulSet":
    case "deleteOwned":
    case "deleteTask":
      return await actDestructively(actor, action);
    case "createClaim":
    case "checkJob":
    case "deleteCheckJob":
    case "restoreJob":
    case "deleteRestoreJob":
    case "deleteHeldJob":
      return await performRestore(kube, actor.restores, observed, action);
    default:
      return await actOnObjects(actor, action);
  }
}

type MemberAction = Extract<
  Action,
  {
    kind:
      | "memberAdd"
      | "memberMove"
      | "memberPromote"
      | "memberRemove"
      | "moveLeader"
      | "compact"
      | "defragment"
      | "disarm"
      | "choosePassword"
      | "enableAuth"
      | "beginFollowing";
  }
>;

async function actOnMembers(actor: Actor, action: MemberAction): Promise<void> {
  const { admin, observed } = actor;
  switch (action.kind) {
    case "memberAdd":
      await assertUnchanged(actor);
      await admin.addLearner(action.peerUrl);
      return;
    case "memberMove":
      await assertUnchanged(actor);
      return await admin.updatePeerUrl(action.id, action.peerUrl);
    case "memberPromote":
      // If the member refuses because the learner is behind, the next reconcile tries again.
      await admin.promote(action.id);
      return;
    case "memberRemove":
      await assertUnchanged(actor);
      return await admin.remove(action.id);
    case "moveLeader":
      return await admin.moveLeader(action.from, action.targetId);
    case "disarm":
      return await admin.disarm(action.alarm);
    case "beginFollowing":
      return await admin.beginFollowing();
    case "compact":
      await admin.compact(action.revision);
      return await writeJournal(actor, action.afterwards);
    case "defragment":
      await admin.defragment(action.member);
      return await writeJournal(actor, action.afterwards);
    case "choosePassword": {
      const saved = savedPasswords(observed.secrets, observed.cluster.metadata.name);
      const meant = savedAmong(observed.secrets.get(rootSecretName(observed)), saved);
      const chosen = (await admin.rootPasswordAmong(meant)) ?? meant[0];
      const kept = saved.filter((each) => each === chosen || !meant.includes(each));
      return await savePasswords(actor, kept);
    }
    case "enableAuth": {
      const { password } = rootPasswordIn(observed, rootSecretName(observed));
      if (password === null) return;
      await admin.enableAuth(password);
      return await writeJournal(actor, action.afterwards);
    }
    default:
      return unreachable(action);
  }
}

function rootSecretName({ journal }: ObservedState): string {
  return journal?.document.adopted.spec.auth?.rootSecretRef.name ?? "";
}

type DestructiveAction = Extract<
  Action,
  {
    kind:
      | "deletePod"
      | "deleteClaim"
      | "orphanStatefulSet"
      | "deleteStatefulSet"
      | "deleteOwned"
      | "deleteTask";
  }
>;

async function actDestructively(actor: Actor, action: DestructiveAction): Promise<void> {
  const { kube, admin, observed } = actor;
  const preconditions = { uid: action.uid };
  await assertUnchanged(actor);
  switch (action.kind) {
    case "deletePod":
      if (action.vacated !== undefined) await assertVacated(admin, action.vacated);
      await kube.delete(POD, refTo(observed, action.name), {
        preconditions: { ...preconditions, ...versionCondition(action.resourceVersion) },
        ...(action.vacated === undefined ? {} : { gracePeriodSeconds: 0 }),
      });
      return;
    case "deleteClaim":
      if (action.vacated !== null) await assertVacated(admin, action.vacated);
      await kube.delete(PERSISTENT_VOLUME_CLAIM, refTo(observed, action.name), { preconditions });
      return;
    case "orphanStatefulSet":
    case "deleteStatefulSet": {
      const propagation = action.kind === "orphanStatefulSet" ? "Orphan" : "Foreground";
      const ref = refTo(observed, observed.cluster.metadata.name);
      await kube.delete(STATEFUL_SET, ref, { preconditions, propagation });
      return;
    }
    case "deleteOwned":
      await kube.delete(action.resource, refTo(observed, action.name), { preconditions });
      return;
    case "deleteTask":
      await kube.delete(QUORATE_TASK, refTo(observed, action.task), { preconditions });
      return;
    default:
      return unreachable(action);
  }
}

/** operator-5: the list has no member at this URL, which would use the disk, or vote. Throws if the list cannot be read. */
async function assertVacated(admin: Admin, peerUrl: string): Promise<void> {
  const members = await admin.members();
  if (members.some(({ peerUrls }) => peerUrls.some((url) => isSameAddress(url, peerUrl))))
    throw new KubeError(
      "conflict",
      `the member at ${peerUrl} is still in the member list: nothing of it is deleted`,
    );
}

/** operator-4: the cluster, its journal and its StatefulSet are still those that the plan was made from. */
async function assertUnchanged({ kube, observed }: Actor): Promise<void> {
  const { cluster, journal, statefulSet } = observed;
  const { name } = cluster.metadata;
  const now = await kube.get<QuorateCluster>(QUORATE_CLUSTER, refTo(observed, name));
  const isSame =
    now !== null &&
    now.metadata.uid === cluster.metadata.uid &&
    now.metadata.generation === cluster.metadata.generation &&
    (now.metadata.deletionTimestamp === undefined) ===
      (cluster.metadata.deletionTimestamp === undefined);
  if (!isSame) throw conflict(`the cluster ${name}`);
  const stored = await kube.get(CONFIG_MAP, refTo(observed, clusterNames(name).journal));
  if (
    (stored?.metadata.resourceVersion ?? null) !==
    ((journal ?? observed.unusableJournal)?.resourceVersion ?? null)
  )
    throw conflict("its journal");
  const set = await kube.get<StatefulSet>(STATEFUL_SET, refTo(observed, name));
  if (set?.metadata.uid !== statefulSet?.metadata.uid) throw conflict("its StatefulSet");
}

function conflict(what: string): KubeError {
  return new KubeError("conflict", `${what} has changed since it was read`);
}

type ObjectAction = Exclude<
  Action,
  MemberAction | DestructiveAction | RestoreAction | { kind: "wait" | "settled" }
>;

async function actOnObjects(actor: Actor, action: ObjectAction): Promise<void> {
  const { kube, observed } = actor;
  switch (action.kind) {
    case "journal":
      return await writeJournal(actor, action.document);
    case "bootFiles":
      return await writeBootFiles(actor);
    case "apply":
      for (const { resource, object } of action.objects) {
        await assertOwned(actor, resource, object);
        await kube.apply(
          resource,
          resource === STATEFUL_SET ? withPreconditions(observed, object) : object,
        );
      }
      return;
    case "createCa": {
      await kube.create(SECRET, createdCa(observed).object);
      return;
    }
    case "rotateCa": {
      const { object } = rotatedCa(observed, action.stage);
      const live = await kube.get<Secret>(SECRET, refTo(observed, object.metadata.name));
      const read = observed.secrets.get(object.metadata.name);
      if (live === null || live.metadata.resourceVersion !== read?.metadata.resourceVersion)
        throw conflict("the Secret of the CA");
      object.metadata.resourceVersion = live.metadata.resourceVersion ?? "";
      await kube.update(SECRET, object);
      return;
    }
    case "issue": {
      const { resource, object } = certificateSecret(observed, action.leaf);
      await assertOwned(actor, resource, object);
      await kube.apply(resource, object);
      return;
    }
    case "savePasswords":
      return await savePasswords(actor, action.passwords);
    case "labelPod": {
      const { labels, annotations, uid } = action;
      const patch = { metadata: { uid, labels, annotations } };
      await kube.mergePatch(POD, refTo(observed, action.name), patch);
      return;
    }
    case "metadata":
      for (const { resource, name, uid, change } of action.changes)
        await kube.mergePatch(resource, refTo(observed, name), { metadata: { uid, ...change } });
      return;
    case "resizePod":
      await kube.mergePatch(POD, refTo(observed, action.name), resizePatch(action), {
        subresource: "resize",
      });
      return;
    case "scale":
      return await scale(actor, action.replicas, action.resourceVersion);
    case "expandClaim":
    case "modifyClaim": {
      const ref = refTo(observed, action.name);
      await kube.mergePatch(PERSISTENT_VOLUME_CLAIM, ref, claimPatch(action));
      return;
    }
    case "taskStatus":
      return await writeTaskStatus(actor, action.task, action.changes);
    case "finalizer":
      return await setFinalizer(kube, QUORATE_CLUSTER, observed.cluster, FINALIZER, action.present);
    default:
      return unreachable(action);
  }
}

async function savePasswords(actor: Actor, passwords: readonly string[]): Promise<void> {
  const { kube, observed } = actor;
  const { object } = passwordSecret(observed, passwords);
  const read = observed.secrets.get(object.metadata.name);
  await assertOwned(actor, SECRET, object);
  if (read === undefined) await kube.create(SECRET, object);
  else {
    object.metadata.resourceVersion = read.metadata.resourceVersion ?? "";
    await kube.update(SECRET, object);
  }
}

/**
 * With these preconditions an operator that was delayed cannot apply an old template: a member that restarts with it might not
 * reach the others.
 */
function withPreconditions({ statefulSet }: ObservedState, object: KubeObject): KubeObject {
  const { uid, resourceVersion } = statefulSet?.metadata ?? {};
  if (uid === undefined || resourceVersion === undefined) return object;
  return { ...object, metadata: { ...object.metadata, uid, resourceVersion } };
}

function refTo({ cluster }: ObservedState, name: string): ObjectRef {
  return { namespace: cluster.metadata.namespace ?? "", name };
}

/** Replaces the journal only if it is still the one that was read. */
async function writeJournal({ kube, observed }: Actor, document: Journal): Promise<void> {
  const { cluster, journal } = observed;
  const object: ConfigMap = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: metadataOf(cluster, clusterNames(cluster.metadata.name).journal),
    data: { [JOURNAL_KEY]: JSON.stringify(document) },
  };
  if (journal === null) {
    await kube.create(CONFIG_MAP, object);
    return;
  }
  object.metadata.resourceVersion = journal.resourceVersion;
  await kube.update(CONFIG_MAP, object);
}

/**
 * The boot ConfigMap was read before the journal, and is replaced only if it is still the one that was read. So an operator that
 * was delayed cannot restore a revoked ticket.
 */
async function writeBootFiles({ kube, observed }: Actor): Promise<void> {
  const { cluster, journal, bootFiles } = observed;
  if (journal === null) return;
  const { boot, revision } = journal.document;
  const files = Object.entries(boot).map(([name, file]) => [`${name}.json`, JSON.stringify(file)]);
  const metadata = metadataOf(cluster, clusterNames(cluster.metadata.name).boot);
  const object: ConfigMap = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [JOURNAL_REVISION]: String(revision) },
    },
    data: Object.fromEntries(files),
  };
  const ref = refTo(observed, metadata.name);
  if (bootFiles === null) {
    const live = readBootFiles(await kube.get<ConfigMap>(CONFIG_MAP, ref));
    if (live !== null) throw conflict("the boot files");
    await kube.create(CONFIG_MAP, object);
    return;
  }
  if (bootFiles.journalRevision > revision) throw conflict("the journal");
  object.metadata.resourceVersion = bootFiles.resourceVersion;
  await kube.update(CONFIG_MAP, object);
}

async function assertOwned(
  { kube, observed }: Actor,
  resource: Parameters<KubeApi["get"]>[0],
  object: KubeObject,
): Promise<void> {
  const live = await kube.get(resource, refTo(observed, object.metadata.name));
  if (live === null || belongsTo(live, observed.cluster)) return;
  throw new KubeError(
    "conflict",
    `${object.kind} ${object.metadata.name} belongs to another owner: ${REMEDIES.deleteForeignObject()}`,
  );
}

async function scale(actor: Actor, replicas: number, resourceVersion: string): Promise<void> {
  const { kube, observed } = actor;
  const set = await kube.get<StatefulSet>(
    STATEFUL_SET,
    refTo(observed, observed.cluster.metadata.name),
  );
  if (set === null || set.metadata.resourceVersion !== resourceVersion)
    throw conflict("its StatefulSet");
  if (replicas < set.spec.replicas) await assertUnchanged(actor);
  await kube.update(STATEFUL_SET, { ...set, spec: { ...set.spec, replicas } });
}

async function writeTaskStatus(
  { kube, observed }: Actor,
  name: string,
  changes: TaskProgress,
): Promise<void> {
  const task = await kube.get<QuorateTask>(QUORATE_TASK, refTo(observed, name));
  if (task === null) return;
  const object = {
    apiVersion: apiVersion(QUORATE_TASK),
    kind: QUORATE_TASK.kind,
    metadata: { name, namespace: observed.cluster.metadata.namespace ?? "" },
    status: taskStatus(task, changes, observed.now),
  };
  await kube.applyStatus(QUORATE_TASK, object);
}

function versionCondition(resourceVersion: string | undefined): Preconditions {
  return resourceVersion === undefined ? {} : { resourceVersion };
}
