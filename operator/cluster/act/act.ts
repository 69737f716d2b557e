/**
 * Carries out an action that a cluster's reconcile has planned from the observed state. `model/action.ts` describes each action
 * and its fields. Names such as operator-4 refer to the rules in operator/DESIGN.md.
 *
 * A destructive action first reads the cluster, the journal, and the StatefulSet again. If any of them has changed since the plan
 * was made, the action fails with a "conflict".
 *
 * Many writes have preconditions because two operators can overlap. A delayed operator may still act on an old plan after it has
 * lost the leader election.
 */
import type { Admin } from "../../members/port.ts";
import { roleOf } from "../../members/users.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  SECRET,
  STATEFUL_SET,
  apiVersion,
} from "../../kube/resources.ts";
import type { QuorateCluster, QuorateTask } from "../../api/gen/types.ts";
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";
import { setFinalizer } from "../../kube/finalizer.ts";
import type { Actions, AppliedObject } from "../model/action.ts";
import { metadataOf } from "../objects/owned.ts";
import { FINALIZER } from "../plan/lifecycle/deletion.ts";
import { belongsTo } from "../model/drift.ts";
import { type ObservedState, specOf } from "../model/observed-state.ts";
import type { Journal } from "../model/journal.ts";
import {
  certificateRecord,
  certificateSecret,
  createdCa,
  passwordSecret,
  renewedPeerCa,
  rotatedCa,
} from "./issue-certificates.ts";
import { WITNESSES_KEY } from "../model/findings.ts";
import { JOURNAL_KEY, JOURNAL_REVISION, type Observer, readBootFiles } from "../observe/observe.ts";
import { INITIAL_SIZE_ANNOTATION, claimName, clusterNames } from "../model/names.ts";
import { resizePatch } from "../model/pod-resources.ts";
import { claimPatch, type ClaimChange, withStorageClass } from "../model/volumes.ts";
import type { ConfigMap, Secret, StatefulSet } from "../model/kube-types.ts";
import { RESTORE_HANDLERS } from "./restore-jobs.ts";
import { taskStatus } from "../model/task-status.ts";
import { isSameAddress } from "../model/transport.ts";
import { REMEDIES } from "../model/remedies.ts";
import { savedPasswordsFrom, rootPasswordIn, savedPasswords } from "../model/passwords.ts";
import { journalText } from "../model/stored-journal.ts";
import { type Actor, type Handler, type Handlers, refTo } from "./actor.ts";
import { buildClaim } from "../objects/stateful-set.ts";

/** Carries out the action, and rejects if the action fails. The next reconcile then decides again. */
export async function act<Kind extends keyof Actions>(
  { kube, restores }: Observer,
  admin: Admin,
  observed: ObservedState,
  action: Actions[Kind] & { readonly kind: Kind },
): Promise<void> {
  await HANDLERS[action.kind]({ kube, admin, observed, restores: restores(kube) }, action);
}

const HANDLERS: Handlers = {
  wait: async () => {},
  settled: async () => {},

  // Kubernetes objects:
  journal: (actor, { document }) => writeJournal(actor, document),
  bootFiles: writeBootFiles,
  async apply(actor, { objects }) {
    for (const { resource, object } of objects) {
      await assertOwned(actor, resource, object);
      const isBudget = resource === POD_DISRUPTION_BUDGET;
      // The disruption budget protects the quorum from evictions, so a change of the budget is checked like a destructive action.
      if (isBudget) await assertUnchanged(actor);
      await actor.kube.apply(
        resource,
        isBudget || resource === STATEFUL_SET ? withPreconditions(actor.observed, object) : object,
      );
    }
  },
  async metadata({ kube, observed }, { changes }) {
    for (const { resource, name, uid, change } of changes)
      await kube.mergePatch(resource, refTo(observed, name), { metadata: { uid, ...change } });
  },
  labelPod: ({ kube, observed }, { name, uid, labels, annotations }) =>
    kube.mergePatch(POD, refTo(observed, name), { metadata: { uid, labels, annotations } }),
  resizePod: ({ kube, observed }, action) =>
    kube.mergePatch(POD, refTo(observed, action.name), resizePatch(action), {
      subresource: "resize",
    }),
  scale,
  createNewVolume: destructive(createNewVolume),
  expandClaim: changeClaim,
  modifyClaim: changeClaim,
  taskStatus: writeTaskStatus,
  finalizer: ({ kube, observed }, { present }) =>
    setFinalizer(kube, QUORATE_CLUSTER, observed.cluster, FINALIZER, present ? "add" : "remove"),

  // Certificates:
  createCa: ({ kube, observed }) => kube.create(SECRET, createdCa(observed).object),
  async rotateCa({ kube, observed }, { stage }) {
    const { object } = rotatedCa(observed, stage);
    const live = await kube.get<Secret>(SECRET, refTo(observed, object.metadata.name));
    const observedSecret = observed.secrets.get(object.metadata.name);
    if (live === null || live.metadata.resourceVersion !== observedSecret?.metadata.resourceVersion)
      throw conflict("the Secret of the CA");
    object.metadata.resourceVersion = live.metadata.resourceVersion ?? "";
    await kube.update(SECRET, object);
  },
  renewPeerCa: (actor, { createdWith }) =>
    writeSecret(actor, renewedPeerCa(actor.observed, createdWith)),
  writeCertificateRecord: (actor) => writeSecret(actor, certificateRecord(actor.observed)),
  issue,

  // Authentication:
  savePasswords: (actor, { passwords }) => savePasswords(actor, passwords),
  choosePassword,
  // The cluster does not show whether `enableAuth`, `compact`, or `defragment` was done, so they write the journal `afterwards`.
  async enableAuth(actor, { afterwards }) {
    const { password } = rootPasswordIn(actor.observed, rootSecretName(actor.observed));
    if (password === null) return;
    await actor.admin.enableAuth(password);
    await writeJournal(actor, afterwards);
  },
  async enableAuthAgain({ admin, observed }) {
    const saved = savedPasswords(observed.secrets, observed.cluster.metadata.name);
    // The saved password comes first, because it is the one that the operator logs in with afterward.
    const password = saved.at(-1) ?? rootPasswordIn(observed, rootSecretName(observed)).password;
    if (password !== null) await admin.enableAuth(password);
  },
  removeUsers: destructive(async ({ admin }, { names }) => {
    for (const name of names) await admin.removeUser({ name, ownRole: roleOf(name) });
  }),

  // Requests to the members:
  memberAdd: destructive(({ admin }, { peerUrl }) => admin.addLearner(peerUrl)),
  memberMove: destructive(({ admin }, { id, peerUrl }) => admin.updatePeerUrl(id, peerUrl)),
  // If the member refuses because the learner is behind, the next reconcile tries again.
  memberPromote: ({ admin }, { id }) => admin.promote(id),
  memberRemove: destructive(({ admin }, { id }) => admin.remove(id)),
  moveLeader: ({ admin }, { from, targetId }) => admin.moveLeader(from, targetId),
  disarm: ({ admin }, { alarm }) => admin.disarm(alarm),
  beginFollowing: ({ admin }) => admin.beginFollowing(),
  async compact(actor, { revision, afterwards }) {
    await actor.admin.compact(revision);
    await writeJournal(actor, afterwards);
  },
  async defragment(actor, { member, afterwards }) {
    await actor.admin.defragment(member);
    await writeJournal(actor, afterwards);
  },

  // Deletions:
  deletePod: destructive(async ({ kube, admin, observed }, action) => {
    const { name, uid, resourceVersion, vacated: removedPeerUrl } = action;
    // The action has the member's peer URL if it must not wait for the node to confirm that the pod has stopped. After such a
    // forced deletion, the member might go on running, so it must have left the member list.
    if (removedPeerUrl !== undefined) await assertMemberRemoved(admin, removedPeerUrl);
    await kube.delete(POD, refTo(observed, name), {
      preconditions: { uid, ...(resourceVersion === undefined ? {} : { resourceVersion }) },
      ...(removedPeerUrl === undefined ? {} : { gracePeriodSeconds: 0 }),
    });
  }),
  deleteClaim: destructive(async ({ kube, admin, observed }, action) => {
    const { name, uid, vacated: removedPeerUrl } = action;
    if (removedPeerUrl !== null) await assertMemberRemoved(admin, removedPeerUrl);
    await kube.delete(PERSISTENT_VOLUME_CLAIM, refTo(observed, name), { preconditions: { uid } });
  }),
  orphanStatefulSet: destructive((actor, { uid }) => deleteStatefulSet(actor, uid, "Orphan")),
  deleteStatefulSet: destructive((actor, { uid }) => deleteStatefulSet(actor, uid, "Foreground")),
  deleteOwned: destructive(({ kube, observed }, { resource, name, uid }) =>
    kube.delete(resource, refTo(observed, name), { preconditions: { uid } }),
  ),
  deleteTask: destructive(({ kube, observed }, { task, uid }) =>
    kube.delete(QUORATE_TASK, refTo(observed, task), { preconditions: { uid } }),
  ),

  ...RESTORE_HANDLERS,
};

/** Wraps a handler so that it runs only if what the plan was based on has not changed. */
function destructive<One>(handle: Handler<One>): Handler<One> {
  return async (actor, action) => {
    await assertUnchanged(actor);
    await handle(actor, action);
  };
}

async function deleteStatefulSet(
  { kube, observed }: Actor,
  uid: string,
  propagation: "Orphan" | "Foreground",
): Promise<void> {
  const ref = refTo(observed, observed.cluster.metadata.name);
  await kube.delete(STATEFUL_SET, ref, { preconditions: { uid }, propagation });
}

/**
 * Creates the claim of a surge member during a move to another kind of volume. The StatefulSet's claim template still has the old
 * settings, so the claim gets those of the newest spec, which the operator may not have accepted yet. The access mode comes from
 * the accepted spec, as does the StorageClass if the newest spec names none.
 */
async function createNewVolume(
  { kube, observed: { cluster, journal } }: Actor,
  { ordinal }: Actions["createNewVolume"],
): Promise<void> {
  const { name, namespace = "" } = cluster.metadata;
  const spec = specOf(cluster);
  const { size, volumeAttributesClassName, storageClassName } = spec.storage;
  const accepted = (journal?.document.accepted.spec ?? spec).storage;
  const storage = withStorageClass(
    { ...spec.storage, accessMode: accepted.accessMode },
    storageClassName ?? accepted.storageClassName,
  );
  const claim = buildClaim(cluster, { ...spec, storage }, size, volumeAttributesClassName);
  const annotations = { ...claim.metadata.annotations, [INITIAL_SIZE_ANNOTATION]: String(size) };
  claim.metadata = { ...claim.metadata, namespace, name: claimName(name, ordinal), annotations };
  await kube.create(PERSISTENT_VOLUME_CLAIM, claim);
}

async function changeClaim({ kube, observed }: Actor, change: ClaimChange): Promise<void> {
  await kube.mergePatch(PERSISTENT_VOLUME_CLAIM, refTo(observed, change.name), claimPatch(change));
}

function rootSecretName({ journal }: ObservedState): string {
  return journal?.document.accepted.spec.auth?.rootSecretRef.name ?? "";
}

/**
 * Throws if the member list has a member at this URL, or cannot be read (operator-5). Such a member could still use
 * the disk, or vote.
 */
async function assertMemberRemoved(admin: Admin, peerUrl: string): Promise<void> {
  const members = await admin.members();
  if (members.some(({ peerUrls }) => peerUrls.some((url) => isSameAddress(url, peerUrl))))
    throw new KubeError(
      "conflict",
      `the member at ${peerUrl} is still in the member list, so its pod and volume are not deleted`,
    );
}

/** Throws if the cluster, its journal, or its StatefulSet has changed since the plan was made (operator-4). */
async function assertUnchanged({ kube, observed }: Actor): Promise<void> {
  const { cluster, journal, statefulSet } = observed;
  const { name } = cluster.metadata;
  const live = await kube.get<QuorateCluster>(QUORATE_CLUSTER, refTo(observed, name));
  const isClusterUnchanged =
    live !== null &&
    live.metadata.uid === cluster.metadata.uid &&
    live.metadata.generation === cluster.metadata.generation &&
    (live.metadata.deletionTimestamp === undefined) ===
      (cluster.metadata.deletionTimestamp === undefined);
  if (!isClusterUnchanged) throw conflict(`the cluster ${name}`);
  const liveJournal = await kube.get(CONFIG_MAP, refTo(observed, clusterNames(name).journal));
  const liveVersion = liveJournal?.metadata.resourceVersion ?? null;
  const observedVersion = (journal ?? observed.unusableJournal)?.resourceVersion ?? null;
  if (liveVersion !== observedVersion) throw conflict("its journal");
  const set = await kube.get<StatefulSet>(STATEFUL_SET, refTo(observed, name));
  if (set?.metadata.uid !== statefulSet?.metadata.uid) throw conflict("its StatefulSet");
}

function conflict(what: string): KubeError {
  return new KubeError("conflict", `${what} has changed since it was read`);
}

/**
 * Narrows down the saved passwords, which are all those that root may have. The user's Secret can be read in several ways, so it
 * may have contributed several candidates, such as "pw" and "pw\n". Only one of them stays: the one that root has, or else the
 * first, which is the most likely. Saved passwords that came from earlier Secrets stay too.
 */
async function choosePassword(actor: Actor): Promise<void> {
  const { admin, observed } = actor;
  const saved = savedPasswords(observed.secrets, observed.cluster.metadata.name);
  const candidates = savedPasswordsFrom(observed.secrets.get(rootSecretName(observed)), saved);
  const chosen = (await admin.rootPasswordAmong(candidates)) ?? candidates[0];
  const kept = saved.filter((each) => each === chosen || !candidates.includes(each));
  await savePasswords(actor, kept);
}

async function savePasswords(actor: Actor, passwords: readonly string[]): Promise<void> {
  await writeSecret(actor, passwordSecret(actor.observed, passwords));
}

/**
 * Writes the Secret of a certificate, but only if it has not changed since it was read. A delayed operator must not bring back a
 * certificate whose CA its successor has dropped. The Secret is applied, so that it keeps the annotations of other tools.
 */
async function issue(actor: Actor, { leaf }: Actions["issue"]): Promise<void> {
  const { kube, observed } = actor;
  const { object } = certificateSecret(observed, leaf);
  const live = await assertOwned(actor, SECRET, object);
  const { resourceVersion } = observed.secrets.get(leaf.secret)?.metadata ?? {};
  if (live?.metadata.resourceVersion !== resourceVersion)
    throw conflict(`the Secret ${leaf.secret}`);
  if (resourceVersion !== undefined) object.metadata.resourceVersion = resourceVersion;
  await kube.apply(SECRET, object);
}

/** Creates or replaces a Secret, but only if it has not changed since it was read. */
async function writeSecret(actor: Actor, { object }: AppliedObject): Promise<void> {
  const { kube, observed } = actor;
  const observedSecret = observed.secrets.get(object.metadata.name);
  await assertOwned(actor, SECRET, object);
  if (observedSecret === undefined) await kube.create(SECRET, object);
  else {
    object.metadata.resourceVersion = observedSecret.metadata.resourceVersion ?? "";
    await kube.update(SECRET, object);
  }
}

/**
 * Returns the object with the observed UID and resourceVersion as preconditions. They keep a delayed operator from applying an
 * old template, with which a restarted member might not reach the others. They also keep that operator from lowering a disruption
 * budget that its successor has raised.
 */
function withPreconditions({ owned }: ObservedState, object: KubeObject): KubeObject {
  const { uid, resourceVersion } =
    owned.get(`${object.kind}/${object.metadata.name}`)?.metadata ?? {};
  if (uid === undefined || resourceVersion === undefined) return object;
  return { ...object, metadata: { ...object.metadata, uid, resourceVersion } };
}

/** Writes the journal, but only if the stored journal has not changed since it was read. */
async function writeJournal({ kube, observed }: Actor, document: Journal): Promise<void> {
  const { cluster, journal } = observed;
  const object: ConfigMap = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: metadataOf(cluster, clusterNames(cluster.metadata.name).journal),
    data: {
      [JOURNAL_KEY]: journalText(document),
      [WITNESSES_KEY]: JSON.stringify(document.comparison?.witnesses ?? {}),
    },
  };
  if (journal === null) {
    await kube.create(CONFIG_MAP, object);
    return;
  }
  object.metadata.resourceVersion = journal.resourceVersion;
  await kube.update(CONFIG_MAP, object);
}

/**
 * Writes the boot ConfigMap, which delivers the journal's boot tickets to the members.
 *
 * A delayed operator must not bring back a ticket that its successor has revoked. Two things prevent that. The write fails if the
 * ConfigMap has changed since it was read. And the journal was read after the ConfigMap, so it is at least as new.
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
  // Never replace boot files that were written from a newer journal than this one.
  if (bootFiles.journalRevision > revision) throw conflict("the journal");
  object.metadata.resourceVersion = bootFiles.resourceVersion;
  await kube.update(CONFIG_MAP, object);
}

/** Resolves to the live object with this name, or to null. Throws if that object does not belong to the cluster. */
async function assertOwned(
  { kube, observed }: Actor,
  resource: Parameters<KubeApi["get"]>[0],
  object: KubeObject,
): Promise<KubeObject | null> {
  const live = await kube.get(resource, refTo(observed, object.metadata.name));
  if (live === null || belongsTo(live, observed.cluster)) return live;
  throw new KubeError(
    "conflict",
    `${object.kind} ${object.metadata.name} belongs to another owner: ${REMEDIES.deleteForeignObject()}`,
  );
}

async function scale(actor: Actor, { replicas, resourceVersion }: Actions["scale"]): Promise<void> {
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
  { task: name, changes }: Actions["taskStatus"],
): Promise<void> {
  const task = await kube.get<QuorateTask>(QUORATE_TASK, refTo(observed, name));
  // A task that has been recreated in the meantime must not get the result of the earlier task.
  if (task === null || !observed.tasks.some(({ metadata }) => metadata.uid === task.metadata.uid))
    return;
  const object = {
    apiVersion: apiVersion(QUORATE_TASK),
    kind: QUORATE_TASK.kind,
    metadata: { name, namespace: observed.cluster.metadata.namespace ?? "" },
    status: taskStatus(task, changes, observed.now),
  };
  await kube.applyStatus(QUORATE_TASK, object);
}
