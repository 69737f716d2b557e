/**
 * Decides whether a request to revoke a user's credentials has taken effect. The user is not ready while its earlier Secret may
 * still work.
 */
import { timeText } from "../../src/base/time-text.ts";
import { findCondition } from "../api/conditions.ts";
import type { QuorateCluster, QuorateUser, UserRevocation } from "../api/gen/types.ts";
import { type Pod, type Secret, isReady } from "../cluster/model/kube-types.ts";
import { STALE_MOUNT_MS } from "../cluster/model/loaded-certificates.ts";
import { CONTAINER, clusterNames } from "../cluster/model/names.ts";
import { specOf } from "../cluster/model/observed-state.ts";
import { REMEDIES } from "../cluster/model/remedies.ts";
import {
  PLAINTEXT_CLIENTS_FLAG,
  argumentsOf,
  checksClientCertificates,
} from "../cluster/model/transport.ts";
import { entriesIn, incompleteUntil, isRevoked } from "../cluster/model/user-certificates.ts";
import { ignoresRevocations } from "../cluster/objects/arguments.ts";
import { readMemberPods } from "../cluster/observe/connect.ts";
import { whyListIsNotRead } from "../cluster/plan/security/layout-upgrade.ts";
import type { KubeApi } from "../kube/api.ts";
import { SECRET } from "../kube/resources.ts";
import { requestOf } from "./revocation.ts";
import { type Outcome, blocked, waiting } from "./status.ts";
import type { Subject } from "./subject.ts";

/** A user whose new credentials are in its Secret, and are set in the cluster. */
export interface Reissued {
  readonly subject: Subject;
  readonly cluster: QuorateCluster;
  readonly isAuthEnabled: boolean;
  /** Whether the user still has the password from before the request. */
  readonly hasEarlierPassword: boolean;
  readonly now: number;
}

/** Whether the user has a request that has not been reported as done. */
export function isRevoking(user: QuorateUser): boolean {
  const { conditions, revocation } = user.status ?? {};
  const request = requestOf(user);
  const isUserReady = findCondition(conditions, "Ready")?.status === "True";
  return request !== undefined && !(isUserReady && revocation?.request === request);
}

/** Returns the outcome for a user that is otherwise `ready`. */
export async function withRevocation(
  kube: KubeApi,
  reissued: Reissued,
  ready: Outcome,
): Promise<Outcome> {
  const { subject, cluster, now } = reissued;
  const request = requestOf(subject.user);
  if (request === undefined) return ready;
  const stored = subject.user.status?.revocation;
  const revocation = stored?.request === request ? stored : { request, time: timeText(now) };
  const { name, namespace = "" } = cluster.metadata;
  const pods = [...(await readMemberPods(kube, cluster)).values()];
  const ref = { namespace, name: clusterNames(name).userCertificates };
  const checksCertificates = commandLinesOf(pods).some(checksClientCertificates);
  const record = checksCertificates ? await kube.get<Secret>(SECRET, ref) : null;
  const unfinished =
    passwordObstacle(reissued) ??
    openAccessObstacle(reissued, pods) ??
    certificateObstacle(reissued, pods, record, revocation);
  if (unfinished !== null) {
    const { credentialID, certificateEnd } = ready;
    return { ...unfinished, credentialID, certificateEnd, revocation };
  }
  const hasPassword = subject.spec.credential === "Password" && reissued.isAuthEnabled;
  const revoked = [checksCertificates && "certificates", hasPassword && "password"].filter(Boolean);
  const message = `${ready.message}. Members reject the user's ${revoked.join(" and ")} from before ${revocation.time}`;
  return { ...ready, message, revocation };
}

function passwordObstacle({ subject, hasEarlierPassword }: Reissued): Outcome | null {
  const name = subject.spec.passwordSecretRef?.name;
  return name !== undefined && hasEarlierPassword
    ? blocked(
        "NotRevoked",
        `the user's earlier password still works, because it is your own: put a new password into the Secret ${name}`,
      )
    : null;
}

function openAccessObstacle(
  { cluster, isAuthEnabled }: Reissued,
  pods: readonly Pod[],
): Outcome | null {
  const isOpen = (args: readonly string[]): boolean =>
    !checksClientCertificates(args) || args.includes(PLAINTEXT_CLIENTS_FLAG);
  return !isAuthEnabled && commandLinesOf(pods).some(isOpen)
    ? blocked(
        "NotRevoked",
        `the user's earlier Secret still works, because the cluster ${cluster.metadata.name} asks for neither a certificate nor a password: set spec.auth of the QuorateCluster`,
      )
    : null;
}

function certificateObstacle(
  { subject, cluster, now }: Reissued,
  pods: readonly Pod[],
  record: Secret | null,
  revocation: UserRevocation,
): Outcome | null {
  if (record === null) return null;
  if (incompleteUntil(record) > now)
    return blocked(
      "NotRevoked",
      `some of the user's earlier certificates may still work, because the Secret ${record.metadata.name} was full: ${REMEDIES.startOverRevocations()}`,
    );
  if (!entriesIn(record).some(isRevoked)) return null;
  if (commandLinesOf(pods).some(ignoresRevocations)) {
    const what = "members still accept the user's earlier certificates";
    const why = whyListIsNotRead(specOf(cluster));
    return why === null
      ? waiting("Revoking", `${what} until they have restarted`)
      : blocked("NotRevoked", `${what}, because ${why}`);
  }
  if (!isRevoking(subject.user)) return null;
  // Members do not report their list. Each gets it from its kubelet, and a pod is not ready if its kubelet is cut off.
  const what = "the user's earlier certificates are on the revocation list";
  const loadedAt = Date.parse(revocation.time) + STALE_MOUNT_MS;
  if (now < loadedAt)
    return waiting("Revoking", `${what}, which the members will have by ${timeText(loadedAt)}`);
  const unready = pods.find((pod) => !isReady(pod));
  return unready === undefined
    ? null
    : waiting("Revoking", `${what}, but ${unready.metadata.name} is not ready, and may lack it`);
}

function commandLinesOf(pods: readonly Pod[]): (readonly string[])[] {
  return pods.map((pod) => argumentsOf(pod, CONTAINER) ?? []);
}
