/**
 * Reconciles one QuorateUser. For each, the operator keeps a user and a role in the cluster, and a Secret with which applications
 * log in. A QuorateUser gets its first credential only once the user in the cluster matches its spec, because a user of that name
 * may exist with other rights, and only if the cluster enforces its permissions. From then on, the Secret is written first, and
 * is renewed whatever else goes wrong.
 *
 * The members do not reveal a user's password. So each password has a random ID, and `status.credentialID` records which one was
 * set in which cluster, as `PASSWORD_ID/CLUSTER_ID`. The password is set again when either part changes.
 *
 * A reconcile ends with an `Outcome`, which becomes the status. A step that cannot go on returns one in place of its result:
 * `waiting` if the problem may pass by itself, and `blocked` if a person has to solve it.
 */
import { QUORATE_CLUSTER, QUORATE_USER, SECRET } from "../kube/resources.ts";
import { findCondition } from "../api/conditions.ts";
import type { DefaultedUserPermission, QuorateCluster, QuorateUser } from "../api/gen/types.ts";
import { NOTHING_MORE } from "../backup/context.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import { expiryOf } from "../cluster/model/pem.ts";
import { connectAsRoot } from "../cluster/observe/connect.ts";
import { type KubeApi, KubeError, type ObjectRef } from "../kube/api.ts";
import { readRelated, setFinalizer } from "../kube/finalizer.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import type { Admin, AdminPool, StorePermission, StoreUser } from "../members/port.ts";
import { roleOf } from "../members/users.ts";
import type { Recorder } from "../runtime/context.ts";
import { forgetDeletion, recordDeletion } from "./deletions.ts";
import { LoginSecret } from "./login.ts";
import { isRevoking, withRevocation } from "./revocation-progress.ts";
import { updateRecord } from "./revocation.ts";
import { type Login, isOrphanOfUser, isOwnedBy, isPasswordBefore } from "./secret.ts";
import { type Outcome, blocked, reportOutcome, waiting } from "./status.ts";
import { type Subject, subjectOf } from "./subject.ts";

export interface UserContext {
  readonly kube: KubeApi;
  readonly admins: AdminPool;
  readonly recorder: Recorder;
  /** Milliseconds since 1970. */
  readonly wall: () => number;
}

/** The reason of the Ready condition while the cluster has authentication off, and so enforces no permissions. */
const NOT_ENFORCED = "NotEnforced";
/** Takes the place of the password's ID in `status.credentialID` if the user logs in with a certificate. */
const BY_CERTIFICATE = "certificate";
const FINALIZER = "quorate.io/user";
/**
 * The time between reconciles of a ready user. Polling is needed, because neither Secrets nor the cluster's users are watched.
 */
const READY_MS = 300_000;
const RETRY_MS = 10_000;
/** The time between reconciles while the cluster has authentication off. Authentication may be turned on soon. */
const NOT_ENFORCED_MS = 60_000;

export async function reconcileUser(
  context: UserContext,
  ref: ObjectRef,
): Promise<ReconcileResult> {
  const { kube } = context;
  const user = await kube.get<QuorateUser>(QUORATE_USER, ref);
  if (user === null) return NOTHING_MORE;
  const subject = subjectOf(user);
  const { spec } = subject;
  const { namespace = "", finalizers = [], deletionTimestamp } = user.metadata;
  const clusterRef = { namespace, name: spec.clusterRef.name };
  const cluster = await readRelated<QuorateCluster>(kube, user, QUORATE_CLUSTER, clusterRef);
  const hasFinalizer = finalizers.includes(FINALIZER);
  if (deletionTimestamp !== undefined)
    return hasFinalizer ? await finalize(context, subject, cluster) : NOTHING_MORE;
  if (!hasFinalizer && spec.deletionPolicy === "Delete") {
    await setFinalizer(kube, QUORATE_USER, user, FINALIZER, "add");
    return { afterMs: 0 };
  }
  const outcome = await provide(context, subject, cluster);
  if (outcome === null) return { afterMs: READY_MS };
  await reportOutcome(context, user, subject, outcome);
  if (outcome.status === "False") return { afterMs: RETRY_MS };
  return { afterMs: outcome.reason === NOT_ENFORCED ? NOT_ENFORCED_MS : READY_MS };
}

/** Whether the user and its Secret match the current spec, as far as the operator knows. */
function isProvided(user: QuorateUser): boolean {
  const { metadata, status } = user;
  const ready = findCondition(status?.conditions, "Ready");
  return (
    ready?.status === "True" &&
    status?.observedGeneration === metadata.generation &&
    !isRevoking(user)
  );
}

/** Creates or updates the user and its Secret. Resolves to the outcome, or to null if the status should stay unchanged. */
async function provide(
  context: UserContext,
  subject: Subject,
  cluster: QuorateCluster | null,
): Promise<Outcome | null> {
  const { kube, wall } = context;
  const { user, spec, userName, secretName } = subject;
  const { name } = spec.clusterRef;
  if (cluster === null) return waiting("ClusterNotFound", `there is no QuorateCluster ${name}`);
  const others = await namesakes(kube, subject);
  const nameTaken = whyNameIsTaken(subject, others);
  const existing = await readSecret(kube, subject);
  // A Secret of this user that has lost its owner, as in a restored namespace, is taken over. A foreign one is left alone.
  const isForeign =
    existing !== null && !isOwnedBy(existing, user) && !isOrphanOfUser(existing, cluster, userName);
  const grantee = { kube, user, userName, cluster, hasNamesakes: others.length > 0, now: wall() };
  const secret = new LoginSecret(grantee, subject, cluster, isForeign ? null : existing);
  await secret.applyRequest();
  const { endpoint, clusterID } = cluster.status ?? {};
  if (endpoint === undefined || clusterID === undefined)
    return nameTaken ?? waiting("ClusterNotReady", `the cluster ${name} has not started yet`);
  if (isForeign)
    return (
      nameTaken ??
      blocked(
        "ForeignObject",
        `the Secret ${secretName} belongs to another owner: delete it, or set spec.secretName`,
      )
    );
  const outcome = await provideLogin(context, subject, secret, {
    cluster,
    endpoint,
    clusterID,
    nameTaken,
  });
  return secret.revocationProblem === null ? outcome : notRevoked(secret.revocationProblem);
}

/** If several QuorateUsers name the same user, the oldest one manages it. */
function whyNameIsTaken(
  { user, userName }: Subject,
  others: readonly QuorateUser[],
): Outcome | null {
  const older = others.find((other) => isOlder(other, user));
  if (older === undefined) return null;
  return blocked(
    "NameTaken",
    `the QuorateUser ${older.metadata.name} already manages the user ${userName}: delete one of the two QuorateUsers`,
  );
}

function notRevoked(problem: string): Outcome {
  return blocked("NotRevoked", `the user's earlier certificates cannot be revoked: ${problem}`);
}

interface StartedCluster {
  readonly cluster: QuorateCluster;
  readonly endpoint: string;
  readonly clusterID: string;
  readonly nameTaken: Outcome | null;
}

/** In the results of the steps, only an `Outcome` has a reason. */
async function provideLogin(
  context: UserContext,
  subject: Subject,
  secret: LoginSecret,
  started: StartedCluster,
): Promise<Outcome | null> {
  const { cluster, endpoint, nameTaken } = started;
  const wanted = nameTaken ?? (await secret.wanted());
  const hasPassedChecks = subject.user.status?.credentialID !== undefined && !("reason" in wanted);
  if (!hasPassedChecks && secret.held !== null) {
    const renewed = await secret.prepare(secret.held, endpoint);
    if (!("reason" in renewed)) await secret.store(renewed);
  }
  if ("reason" in wanted) return wanted;
  const login = await secret.prepare(wanted, endpoint);
  if ("reason" in login) return login;
  if (hasPassedChecks) await secret.store(login);
  // A cluster that is scaled to 0 members keeps its users, so the user stays ready. Otherwise tools that wait for the user would
  // wait forever.
  if (cluster.spec.replicas === 0 && isProvided(subject.user)) return null;
  const { outcome, matchesSpec } = await provideUser(context, subject, login, started);
  if (!hasPassedChecks && matchesSpec) await secret.store(login);
  if (outcome.status === "False") return outcome;
  const { password, revokeRequest } = login;
  const reissued = {
    subject,
    cluster,
    isAuthEnabled: outcome.reason !== NOT_ENFORCED,
    hasEarlierPassword: password !== null && isPasswordBefore(password.id, revokeRequest),
    now: context.wall(),
  };
  return await withRevocation(context.kube, reissued, outcome);
}

interface UserResult {
  readonly outcome: Outcome;
  /** Whether the checks for a first credential have passed: the user has exactly the rights in the spec. */
  readonly matchesSpec: boolean;
}

/** Creates or updates the user in the cluster. */
async function provideUser(
  { kube, admins }: UserContext,
  subject: Subject,
  login: Login,
  { cluster, clusterID }: StartedCluster,
): Promise<UserResult> {
  const { name } = cluster.metadata;
  const failed = (outcome: Outcome): UserResult => ({ outcome, matchesSpec: false });
  const admin = await connectAsRoot(kube, admins, cluster);
  if (admin === null)
    return failed(waiting("ClusterNotReady", `no member of the cluster ${name} has an address`));
  // The operator keeps a record of deleted users, so that it can remove them again after a restore. If a user of this name was
  // deleted earlier, the name has to leave that record before the user is recreated.
  await forgetDeletion(kube, cluster, subject.userName);
  const credentialID = `${login.password?.id ?? BY_CERTIFICATE}/${clusterID}`;
  const wanted = storeUser(subject, login);
  let mayGetSecret = false;
  try {
    const isAuthEnabled = await admin.authEnabled();
    const withoutAuth = isAuthEnabled ? null : whyAuthIsNeeded(subject, cluster);
    mayGetSecret = withoutAuth === null;
    // A first password would replace that of an existing user, although no Secret gets it yet.
    if (withoutAuth !== null && subject.user.status?.credentialID === undefined)
      return failed(withoutAuth);
    const missingRoles = await setUser(
      admin,
      wanted,
      subject.user.status?.credentialID,
      credentialID,
    );
    if (missingRoles !== null) return failed(missingRoles);
    const certificateEnd = login.tls === null ? null : expiryOf(login.tls.certificate);
    const credential = { credentialID, certificateEnd };
    if (withoutAuth !== null) return failed({ ...withoutAuth, ...credential });
    return { outcome: ready(subject, credential, isAuthEnabled), matchesSpec: true };
  } catch (thrown) {
    const outcome = outcomeOfError(thrown);
    if (cluster.spec.follow === undefined || !mayGetSecret) return failed(outcome);
    // A cluster that follows another one takes no writes. Setting a user who already matches the spec needs none.
    const matchesSpec = await admin.setUser(wanted, false).then(
      () => true,
      () => false,
    );
    return { outcome, matchesSpec };
  }
}

/** Returns why the user gets no Secret while authentication is off, or null if it gets one. */
function whyAuthIsNeeded({ spec }: Subject, cluster: QuorateCluster): Outcome | null {
  const { name } = cluster.metadata;
  if (cluster.spec.auth !== undefined)
    return waiting(
      "ClusterNotReady",
      `the cluster ${name} does not have authentication enabled yet`,
    );
  const mayUseAllKeys =
    spec.roles.includes("root") ||
    spec.permissions.some(({ prefix, access }) => prefix === "" && access === "ReadWrite");
  if (mayUseAllKeys || cluster.spec.unsafe?.usersWithoutAuth === true) return null;
  return blocked(
    "AuthenticationRequired",
    `the cluster ${name} has authentication disabled, so a Secret of this user gives access to all keys: set spec.auth of the QuorateCluster, or accept that with spec.unsafe.usersWithoutAuth`,
  );
}

function ready(
  { spec, userName, secretName }: Subject,
  credential: Pick<Outcome, "credentialID" | "certificateEnd">,
  isAuthEnabled: boolean,
): Outcome {
  return {
    status: "True",
    reason: isAuthEnabled ? "CanLogIn" : NOT_ENFORCED,
    message: isAuthEnabled
      ? `applications log in as ${userName} with the Secret ${secretName}`
      : `the cluster ${spec.clusterRef.name} has authentication disabled, so every client has full access: set spec.auth of the QuorateCluster`,
    needsPerson: false,
    ...credential,
  };
}

/**
 * Creates or updates the user. Resolves to an outcome if the cluster lacks one of the roles. A user of the operator's is then
 * updated without those roles, so that it still loses what the spec has taken away. Any other user is left alone.
 */
async function setUser(
  admin: Admin,
  user: StoreUser,
  idInStatus: string | undefined,
  wantedId: string,
): Promise<Outcome | null> {
  const existingRoles = user.roles.length === 0 ? [] : await admin.roles();
  const missing = user.roles.filter((role) => !existingRoles.includes(role));
  const withoutRoles = waiting(
    "MembersRefused",
    `could not update the cluster's users: the cluster has no role ${missing.join(", ")}: create it, or remove it here`,
  );
  if (missing.length > 0 && !(await admin.rolesOf(user.name)).includes(user.ownRole))
    return withoutRoles;
  // A user that was added without a password can never get one, so the user is recreated.
  if (user.password !== null && idInStatus?.startsWith(BY_CERTIFICATE) === true)
    await admin.removeUser(user);
  const roles = user.roles.filter((role) => !missing.includes(role));
  // A first credential is not stored while a role is missing, so it must not replace the one that applications use.
  const isStored = missing.length === 0 || idInStatus !== undefined;
  await admin.setUser({ ...user, roles }, isStored && idInStatus !== wantedId);
  if (missing.length === 0) return null;
  // The ID in the status also says that the checks have passed once.
  return idInStatus === undefined ? withoutRoles : { ...withoutRoles, credentialID: wantedId };
}

/** Turns an error of the members into an outcome. Rethrows errors of the Kubernetes API. */
function outcomeOfError(thrown: unknown): Outcome {
  if (!(thrown instanceof Error) || thrown instanceof KubeError) throw thrown;
  return waiting("MembersRefused", `could not update the cluster's users: ${thrown.message}`);
}

async function readSecret(kube: KubeApi, { user, secretName }: Subject): Promise<Secret | null> {
  return await kube.get<Secret>(SECRET, {
    namespace: user.metadata.namespace ?? "",
    name: secretName,
  });
}

function storeUser({ spec, userName }: Subject, { password }: Pick<Login, "password">): StoreUser {
  return {
    name: userName,
    ownRole: roleOf(userName),
    permissions: spec.permissions.map(permissionOf),
    roles: spec.roles,
    password: password?.text ?? null,
  };
}

const ACCESS = { Read: "read", Write: "write", ReadWrite: "readwrite" } as const;

function permissionOf({ key, prefix, range, access }: DefaultedUserPermission): StorePermission {
  const keys = range ?? (prefix === undefined ? (key ?? "") : { prefix });
  return { access: ACCESS[access], range: keys };
}

/** Resolves to the other QuorateUsers that name the same user of the same cluster. */
async function namesakes(kube: KubeApi, { user, userName }: Subject): Promise<QuorateUser[]> {
  const { namespace = "", uid } = user.metadata;
  const { items } = await kube.list<QuorateUser>(QUORATE_USER, { namespace });
  return items.filter(
    ({ metadata, spec }) =>
      metadata.uid !== uid &&
      spec.clusterRef.name === user.spec.clusterRef.name &&
      (spec.userName ?? metadata.name) === userName,
  );
}

function isOlder({ metadata: one }: QuorateUser, { metadata: other }: QuorateUser): boolean {
  const [a, b] = [one.creationTimestamp ?? "", other.creationTimestamp ?? ""];
  return a === b ? one.name < other.name : a < b;
}

/** Withdraws the user unless it is retained. Then removes the finalizer. */
async function finalize(
  context: UserContext,
  subject: Subject,
  cluster: QuorateCluster | null,
): Promise<ReconcileResult> {
  const { user, spec } = subject;
  const outcome =
    spec.deletionPolicy === "Retain" ? null : await withdraw(context, subject, cluster);
  if (outcome !== null) {
    await reportOutcome(context, user, subject, outcome);
    return { afterMs: RETRY_MS };
  }
  await setFinalizer(context.kube, QUORATE_USER, user, FINALIZER, "remove");
  return NOTHING_MORE;
}

/** Revokes the certificates of a deleted QuorateUser, and removes its user. Resolves to null on success. */
async function withdraw(
  { kube, admins, wall }: UserContext,
  subject: Subject,
  cluster: QuorateCluster | null,
): Promise<Outcome | null> {
  const { user, userName } = subject;
  const hasNamesakes = (await namesakes(kube, subject)).length > 0;
  const secret = await readSecret(kube, subject);
  const { problem } = await updateRecord(
    { kube, user, userName, cluster, hasNamesakes, now: wall() },
    secret !== null && isOwnedBy(secret, user) ? secret : null,
    () => null,
  );
  const unrevoked =
    problem === null
      ? null
      : notRevoked(`${problem}. To leave them valid, set deletionPolicy to Retain`);
  // If the cluster is gone or is being deleted, only its volumes may have the user.
  const isGone = cluster === null || cluster.metadata.deletionTimestamp !== undefined;
  const unfinished = isGone ? null : unrevoked;
  if (hasNamesakes) return unfinished;
  const clusterRef = { namespace: user.metadata.namespace ?? "", name: user.spec.clusterRef.name };
  // The deletion is recorded, so that the user is removed when a restore or kept volumes bring it back. The user is removed
  // first, because a ResourceQuota may reject the record's ConfigMap. Each step resolves to null on success.
  return (
    (isGone ? null : await removeUser(await connectAsRoot(kube, admins, cluster), userName)) ??
    (await recordDeletion(kube, clusterRef, cluster, userName)) ??
    unfinished
  );
}

async function removeUser(admin: Admin | null, userName: string): Promise<Outcome | null> {
  if (admin === null)
    return waiting(
      "ClusterNotReady",
      `the user ${userName} can be removed once the cluster runs: start the cluster, or set deletionPolicy to Retain`,
    );
  try {
    await admin.removeUser({ name: userName, ownRole: roleOf(userName) });
    return null;
  } catch (thrown) {
    return outcomeOfError(thrown);
  }
}
