/**
 * The first step of each reconcile of a QuorateCluster: reads everything that the operator needs to decide on an action, from the
 * API server and from the members. If a member does not answer, that is no error: its part of the result is `unknown`, with the
 * reason.
 *
 * One ConfigMap has the boot files of all members.
 */
import { type BootFile, isSidelined } from "../../../src/api/boot.ts";
import type { Admin, AdminPool, MemberAddress } from "../../members/port.ts";
import {
  CERTIFICATE,
  CONFIG_MAP,
  NETWORK_POLICY,
  NODE,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  POD_MONITOR,
  PROMETHEUS_RULE,
  QUORATE_BACKUP,
  QUORATE_TASK,
  SECRET,
  SERVICE,
  SERVICE_ACCOUNT,
  SECURITY_CONTEXT_CONSTRAINTS,
  STATEFUL_SET,
  TLS_ROUTE,
} from "../../kube/resources.ts";
import type { QuorateBackup, QuorateCluster, QuorateTask } from "../../api/gen/types.ts";
import {
  type KubeApi,
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Resource,
} from "../../kube/api.ts";
import { accessOf } from "./access.ts";
import { firstAccessMode } from "./access-mode.ts";
import { secretNames } from "../model/managed-certificates.ts";
import {
  type ObservedState,
  type ObservedMember,
  type OperatorDefaults,
  type Read,
  type StoredBootFiles,
  type StoredJournal,
  type UnusableJournal,
  known,
  unknown,
  specOf,
  valueOf,
} from "../model/observed-state.ts";
import { belongsTo } from "../model/drift.ts";
import {
  CLUSTER_LABEL,
  ZONE_LABEL,
  claimOrdinalOf,
  clusterNames,
  ordinalOf,
} from "../model/names.ts";
import { findPlacesForMove } from "./places.ts";
import type { Claim, ConfigMap, Node, Pod, Secret, StatefulSet } from "../model/kube-types.ts";
import type { BackupPorts } from "../model/backup-port.ts";
import { SPACE_LOW_SHARE, shareOf } from "../model/space.ts";
import { heldJobs } from "../model/transfer-pod.ts";
import { findFollowed } from "./followed.ts";
import { findIdleBackups } from "./idle-backups.ts";
import { readRejectedPods } from "./rejected-pods.ts";
import { findRefusedResizes } from "./resizes.ts";
import { readRestore } from "./restore.ts";
import { askSpace } from "./space.ts";
import { findOrphanedUsers } from "./users.ts";
import { findClaimsWithoutNode, nullIfForbidden, refusedClaimChanges } from "./volumes.ts";
import { readIssuance } from "./issuance.ts";
import { REMEDIES } from "../model/remedies.ts";
import { parseJournal, JournalError } from "../model/stored-journal.ts";

export interface Observer {
  readonly kube: KubeApi;
  readonly admins: AdminPool;
  /** Gives access to backups, archives, and restores. */
  readonly restores: BackupPorts;
  readonly defaults: OperatorDefaults;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** A new random text each time. */
  readonly entropy: () => string;
}

/** The key in the journal's ConfigMap. */
export const JOURNAL_KEY = "journal";
/** Annotation of the boot ConfigMap: the revision of the journal that it was rendered from. */
export const JOURNAL_REVISION = "quorate.io/journal-revision";

/** Kinds of objects that the operator creates for a cluster, and that every API server has. */
const OWNED: readonly Resource[] = [
  SERVICE,
  SERVICE_ACCOUNT,
  NETWORK_POLICY,
  POD_DISRUPTION_BUDGET,
];
/** Further such kinds, which exist only if another project has installed them. */
const OPTIONAL: readonly Resource[] = [POD_MONITOR, PROMETHEUS_RULE, CERTIFICATE, TLS_ROUTE];

export interface Observation {
  readonly observed: ObservedState;
  readonly admin: Admin;
}

/**
 * Resolves to the observed state and a connection to the members. Rejects with a `KubeError` if the API server does not answer.
 *
 * There are four stages, each of which needs the results of those before it:
 * 1. The cluster's main objects: its two ConfigMaps, the StatefulSet, and its pods, claims, and Secrets.
 * 2. The answers of the members, whose addresses and credentials (`access`) come from those objects. The other owned objects, the
 *    nodes, the backups, and the tasks are read at the same time.
 * 3. What single features need, such as restores, volumes, and backups. These reads are in the fields of `observed`.
 * 4. The two findings that need the whole state: rejected resizes of pods, and orphaned users.
 *
 * The boot files are rendered from the journal, and are written only if they have not changed since they were read. They are read
 * before the journal, so that they are never newer than it. Otherwise a write from an old journal could bring back a revoked boot
 * ticket.
 */
export async function observe(observer: Observer, cluster: QuorateCluster): Promise<Observation> {
  const { kube } = observer;
  const { name, namespace = "" } = cluster.metadata;
  const names = clusterNames(name);
  const refTo = (objectName: string): ObjectRef => ({ namespace, name: objectName });
  const labeled = { namespace, labelSelector: `${CLUSTER_LABEL}=${name}` };
  // The order of these two reads matters, as explained above.
  const bootMap = await kube.get<ConfigMap>(CONFIG_MAP, refTo(names.boot));
  const journalMap = await kube.get<ConfigMap>(CONFIG_MAP, refTo(names.journal));
  const journalOrProblem = readJournal(journalMap, cluster);
  const { journal } = journalOrProblem;
  const statefulSet = await kube.get<StatefulSet>(STATEFUL_SET, refTo(names.statefulSet));
  const pods = await kube.list<Pod>(POD, labeled);
  const claims = await kube.list<Claim>(PERSISTENT_VOLUME_CLAIM, { namespace });
  const document = journal?.document;
  const spec = document?.accepted.spec ?? specOf(cluster);
  const secrets = await readAll<Secret>(kube, SECRET, namespace, secretNames(name, spec));
  const ownPods = ownByName(pods.items, (pod) => ordinalOf(name, pod) !== null);
  const ownClaims = ownByName(claims.items, (claim) => claimOrdinalOf(name, claim) !== null);
  const rejectedPods = await readRejectedPods(kube, statefulSet, ownPods);
  const access = accessOf(cluster, journal, statefulSet, ownPods, secrets);
  const admin = observer.admins.connect(`${namespace}/${name}`, access);
  // OpenShift has SecurityContextConstraints, and assigns the user IDs of pods. That is looked up only for a new cluster.
  const kindsToFind = journal === null ? [...OPTIONAL, SECURITY_CONTEXT_CONSTRAINTS] : OPTIONAL;
  const served = await servedKinds(kube, kindsToFind);
  const [memberAnswers, owned, nodes, backups, tasks] = await Promise.all([
    askMembers(admin, access.members, ownPods),
    readOwned(kube, labeled, served, statefulSet),
    readNodes(kube, [...ownPods.values()]),
    readBackups(kube, namespace, name),
    readTasks(kube, namespace, name),
  ]);
  const observed: ObservedState = {
    now: observer.now(),
    entropy: observer.entropy(),
    cluster,
    ...journalOrProblem,
    bootFiles: readBootFiles(bootMap),
    configMaps: [bootMap, journalMap].filter((map) => map !== null),
    statefulSet,
    pods: ownPods,
    rejectedPods,
    claims: ownClaims,
    ...memberAnswers,
    authEnabled: spec.auth === undefined ? undefined : await askAuthEnabled(admin, memberAnswers),
    secrets,
    ...nodes,
    ...(await readRestore(observer, admin, cluster, journal)),
    heldJobs: heldJobs(pods.items, ownClaims),
    refusedResizes: new Set(), // Replaced in stage 4.
    refusedClaimChanges: await refusedClaimChanges(kube, cluster, ownClaims, statefulSet, document),
    accessMode: await firstAccessMode(kube, { cluster, journal, statefulSet, claims: ownClaims }),
    ...(await findClaimsWithoutNode(kube, ownPods, ownClaims, document)),
    placesForMove: await findPlacesForMove(kube, { cluster, tasks, claims: ownClaims }, ownPods),
    owned,
    served,
    issuance: await readIssuance(kube, namespace, owned),
    tasks,
    backups,
    idleBackups: await findIdleBackups(kube, backups, observer.now()),
    backupHealth: await readBackupHealth(observer, cluster, journal, backups),
    archive: await observer.restores(kube).archive(cluster, observer.now()),
    followed: await findFollowed(kube, cluster),
    following: await askFollowing(admin, cluster, journal, memberAnswers),
    largestPrefix: findLargestPrefix(admin, memberAnswers),
    defaults: observer.defaults,
  };
  const refusedResizes = await findRefusedResizes(kube, observed);
  const orphanedUsers = await findOrphanedUsers(kube, admin, observed);
  return { observed: { ...observed, refusedResizes, orphanedUsers }, admin };
}

function ownByName<T extends KubeObject>(
  items: readonly T[],
  isOwn: (name: string) => boolean,
): Map<string, T> {
  const own = items.filter(({ metadata }) => isOwn(metadata.name));
  return new Map(own.map((item) => [item.metadata.name, item]));
}

export function readJournal(
  map: ConfigMap | null,
  cluster: QuorateCluster,
): Pick<ObservedState, "journal" | "unusableJournal"> {
  if (map === null) return { journal: null };
  const { name, resourceVersion = "" } = map.metadata;
  const unusable = (
    reason: UnusableJournal["reason"],
    why: string,
  ): ReturnType<typeof readJournal> => ({
    journal: null,
    unusableJournal: { reason, message: `ConfigMap ${name}${why}`, resourceVersion },
  });
  if (!belongsTo(map, cluster))
    return unusable(
      "ForeignObject",
      ` belongs to another owner: ${REMEDIES.deleteForeignObject()}`,
    );
  try {
    return { journal: { document: parseJournal(map.data?.[JOURNAL_KEY] ?? ""), resourceVersion } };
  } catch (thrown) {
    if (!(thrown instanceof JournalError)) throw thrown;
    return unusable("JournalUnreadable", `: ${thrown.message}`);
  }
}

export function readBootFiles(map: ConfigMap | null): StoredBootFiles | null {
  if (map === null) return null;
  const files: Record<string, BootFile> = {};
  for (const [name, text] of Object.entries(map.data ?? {}))
    files[name.replace(/\.json$/, "")] = parseBootFile(text);
  return {
    files,
    journalRevision: Number(map.metadata.annotations?.[JOURNAL_REVISION] ?? 0),
    resourceVersion: map.metadata.resourceVersion ?? "",
  };
}

/** Parses a boot file. An invalid file is read as empty, so that it differs from the journal and is written again. */
function parseBootFile(text: string): BootFile {
  try {
    return JSON.parse(text) as BootFile;
  } catch {
    return { ticket: null, fence: null };
  }
}

async function readAll<T extends KubeObject>(
  kube: KubeApi,
  resource: Resource,
  namespace: string,
  names: readonly string[],
): Promise<Map<string, T>> {
  const found = await Promise.all(
    names.map(async (name) => await kube.get<T>(resource, { namespace, name })),
  );
  return new Map(found.flatMap((each) => (each === null ? [] : [[each.metadata.name, each]])));
}

/** Returns the names of those kinds among `resources` that the API server has. */
async function servedKinds(
  kube: KubeApi,
  resources: readonly Resource[],
): Promise<ReadonlySet<string>> {
  const asked = await Promise.all(
    resources.map(async (resource) => ((await kube.serves(resource)) ? [resource.kind] : [])),
  );
  return new Set(asked.flat());
}

/** Reads the objects that have the cluster's label, and adds its StatefulSet. The keys of the result are `KIND/NAME`. */
async function readOwned(
  kube: KubeApi,
  labeled: { readonly namespace: string; readonly labelSelector: string },
  served: ReadonlySet<string>,
  statefulSet: StatefulSet | null,
): Promise<ReadonlyMap<string, KubeObject>> {
  const kinds = [...OWNED, ...OPTIONAL.filter(({ kind }) => served.has(kind))];
  const lists = await Promise.all(
    kinds.map(async (resource) => ({
      resource,
      items: await kube.list(resource, labeled).then(
        ({ items }) => items,
        (thrown: unknown) => {
          // Optional kinds belong to other projects, whose webhooks may be down. If such an object is needed, the attempt to
          // apply it reports the error.
          if (thrown instanceof KubeError && OPTIONAL.includes(resource)) return [];
          throw thrown;
        },
      ),
    })),
  );
  const found = lists.flatMap(({ resource, items }) =>
    items.map((item): [string, KubeObject] => [`${resource.kind}/${item.metadata.name}`, item]),
  );
  if (statefulSet !== null) found.push([`StatefulSet/${statefulSet.metadata.name}`, statefulSet]);
  return new Map(found);
}

/** Reads the zone and the state of these pods' nodes. The result is empty if the operator may not read nodes. */
async function readNodes(
  kube: KubeApi,
  pods: readonly Pod[],
): Promise<Pick<ObservedState, "zones" | "readyNodes" | "cordonedNodes">> {
  const names = new Set(pods.flatMap(({ spec }) => spec?.nodeName ?? []));
  const zones = new Map<string, string>();
  const readyNodes = new Set<string>();
  const cordonedNodes = new Set<string>();
  for (const name of names) {
    const node = await nullIfForbidden(kube.get<Node>(NODE, { namespace: null, name }));
    const zone = node?.metadata.labels?.[ZONE_LABEL];
    if (zone !== undefined) zones.set(name, zone);
    if (node?.spec?.unschedulable === true) cordonedNodes.add(name);
    const conditions = node?.status?.conditions ?? [];
    if (conditions.some(({ type, status }) => type === "Ready" && status === "True"))
      readyNodes.add(name);
  }
  return { zones, readyNodes, cordonedNodes };
}

async function readBackups(
  kube: KubeApi,
  namespace: string,
  name: string,
): Promise<readonly QuorateBackup[]> {
  const { items } = await kube.list<QuorateBackup>(QUORATE_BACKUP, { namespace });
  return items.filter(({ spec }) => spec.clusterRef.name === name);
}

async function readBackupHealth(
  { kube, restores, now }: Observer,
  { metadata: { name, namespace = "" }, spec }: QuorateCluster,
  journal: StoredJournal | null,
  backups: readonly QuorateBackup[],
): Promise<ObservedState["backupHealth"]> {
  const { history = [], operation = null, wakeSize = null } = journal?.document ?? {};
  const wake = [...history, operation].findLast((each) => each?.type === "Wake");
  const wokeAt = wake == null ? 0 : Date.parse(wake.startedAt);
  // The journal has a `wakeSize`, the number of pods to bring back, for as long as the cluster hibernates.
  const isHibernating = spec.replicas === 0 || wakeSize !== null;
  // A hibernating cluster cannot be backed up, so backups are expected only from the time when it woke. 0 means that the journal
  // has no wake-up.
  const awakeSince = isHibernating ? now() : wokeAt;
  return await restores(kube).health({ namespace, name }, backups, now(), awakeSince);
}

/** Reads the cluster's tasks, the oldest first. */
async function readTasks(
  kube: KubeApi,
  namespace: string,
  name: string,
): Promise<readonly QuorateTask[]> {
  const { items } = await kube.list<QuorateTask>(QUORATE_TASK, { namespace, managedFields: true });
  const createdAt = ({ metadata }: QuorateTask): string => metadata.creationTimestamp ?? "";
  return items
    .filter(({ spec }) => spec.clusterRef.name === name)
    .toSorted(
      (a, b) =>
        createdAt(a).localeCompare(createdAt(b)) || (a.metadata.name < b.metadata.name ? -1 : 1),
    );
}

type MemberAnswers = Pick<ObservedState, "members" | "memberList" | "alarms">;

/** Asks all members at once. */
async function askMembers(
  admin: Admin,
  addresses: readonly MemberAddress[],
  pods: ReadonlyMap<string, Pod>,
): Promise<MemberAnswers> {
  if (addresses.length === 0) {
    const why = "no pod has an address";
    return { members: new Map(), memberList: unknown(why), alarms: unknown(why) };
  }
  const asked = addresses.map(async ({ name }): Promise<[string, ObservedMember]> => {
    const boot = await attempt(admin.boot(name));
    // A member in any other phase serves no requests, so the calls would only time out.
    if (!boot.known || boot.value.phase !== "Running") {
      const why = boot.known ? `it is ${boot.value.phase}` : boot.why;
      return [name, { boot, state: unknown(why), linearizableRead: unknown(why) }];
    }
    const [state, linearizableRead] = await Promise.all([
      askState(admin, name, pods.get(name)),
      attempt(admin.linearizableRead(name)),
    ]);
    return [name, { boot, state, linearizableRead }];
  });
  const members = new Map(await Promise.all(asked));
  const hasAnyState = [...members.values()].some(({ state }) => state.known);
  if (!hasAnyState) {
    const why = whyNoState(members);
    return { members, memberList: unknown(why), alarms: unknown(why) };
  }
  const [memberList, alarms] = await Promise.all([
    attempt(admin.members()),
    attempt(admin.alarms()),
  ]);
  return { members, memberList, alarms };
}

/**
 * Resolves to a member's state. The state counts as unknown if the member is sidelined, which means that it stays out of the
 * cluster because it has a wrong disk. The term and the indexes of such a disk say nothing about the cluster, and would make
 * healthy members seem behind.
 */
async function askState(
  admin: Admin,
  name: string,
  pod: Pod | undefined,
): Promise<ObservedMember["state"]> {
  const [state, space] = await Promise.all([
    attempt(admin.status(name)),
    askSpace(admin, name, pod),
  ]);
  if (!state.known) return state;
  const problem = state.value.errors.find(isSidelined);
  return problem === undefined ? known({ ...state.value, ...space }) : unknown(problem);
}

/** The members need a leader to answer, but the operator does not have to be able to log in. */
async function askAuthEnabled(admin: Admin, { members }: MemberAnswers): Promise<Read<boolean>> {
  const hasLeader = [...members.values()].some(({ boot }) => valueOf(boot)?.leader != null);
  return hasLeader ? await attempt(admin.authEnabled()) : unknown("no member knows a leader");
}

/** Resolves to the members' report about following, or to null if neither the spec nor the journal names a cluster to follow. */
async function askFollowing(
  admin: Admin,
  { spec }: QuorateCluster,
  journal: StoredJournal | null,
  { members }: MemberAnswers,
): Promise<ObservedState["following"]> {
  if (spec.follow === undefined && journal?.document.pinned.follow === undefined) return null;
  return [...members.values()].some(({ state }) => state.known)
    ? await attempt(admin.following())
    : unknown(whyNoState(members));
}

/**
 * Returns the prefix whose keys take the most space, or null unless space is low. To find the prefix, a member has to look at
 * every key.
 */
function findLargestPrefix(
  admin: Admin,
  { members, alarms }: MemberAnswers,
): ObservedState["largestPrefix"] {
  const isFull = valueOf(alarms)?.some(({ alarm }) => alarm === "NOSPACE") === true;
  const lowMember = [...members].find(
    ([, { state }]) => state.known && (isFull || shareOf(state.value) >= SPACE_LOW_SHARE),
  );
  if (lowMember === undefined) return null;
  const [name] = lowMember;
  return admin.largestPrefix(name);
}

/** Returns why no member reported its state. This is the error of the first running member, if any member runs. */
function whyNoState(members: ReadonlyMap<string, ObservedMember>): string {
  for (const [name, { boot, state }] of members)
    if (boot.known && boot.value.phase === "Running" && !state.known)
      return `${name}: ${state.why}`;
  return "no member is running";
}

async function attempt<T>(answer: Promise<T>): Promise<Read<T>> {
  try {
    return known(await answer);
  } catch (thrown) {
    return unknown(thrown instanceof Error ? thrown.message : String(thrown));
  }
}
