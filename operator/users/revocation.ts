/** Records the certificates of QuorateUsers, and revokes them. `cluster/model/user-certificates.ts` has the record's format. */
import { toSerial } from "../../src/x509/revocation.ts";
import type { QuorateCluster, QuorateUser } from "../api/gen/types.ts";
import { digestOf } from "../base/digest.ts";
import { signingCas } from "../cluster/model/authorities.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import { clusterNames } from "../cluster/model/names.ts";
import { parse, textOf } from "../cluster/model/pem.ts";
import { NOT_PRUNED } from "../cluster/model/pruning.ts";
import {
  type Holder,
  type UserCertificate,
  entriesIn,
  isCertificateRecord,
  isObsolete,
  isRevoked,
  recordData,
} from "../cluster/model/user-certificates.ts";
import { metadataOf } from "../cluster/objects/owned.ts";
import { type KubeApi, KubeError, type KubeObject, isRefusal } from "../kube/api.ts";
import { SECRET, apiVersion } from "../kube/resources.ts";
import { commonNameOf } from "./certificate.ts";
import { REVOKE_ANNOTATION } from "./secret.ts";

/** The reconciles of several users may write the record at the same time. */
const ATTEMPTS_MAX = 5;

/** A QuorateUser, and what its certificates are recorded with. */
export interface Grantee {
  readonly kube: KubeApi;
  readonly user: QuorateUser;
  readonly userName: string;
  /** Null if the cluster is gone. Its CA and its record may have stayed with its volumes. */
  readonly cluster: QuorateCluster | null;
  /** Whether another QuorateUser names the same user. If none does, this one answers for its predecessors' certificates too. */
  readonly hasNamesakes: boolean;
  readonly now: number;
}

/** Returns who holds a certificate from now on, or null to revoke it. */
export type Ruling = (holder: Holder) => Holder | null;

export interface RecordResult {
  /** Whether the certificate in the user's Secret is revoked. */
  readonly isRevoked: boolean;
  /** Why a certificate that the ruling revokes is not on the list. Null if all are. */
  readonly problem: string | null;
}

/** Revokes the certificates from before the newest request to do so. */
export function afterRequest({ user }: Grantee): Ruling {
  const request = requestOf(user);
  return (holder) =>
    request === undefined || request === holder.request ? { ...holder, request } : null;
}

/** Revokes the certificates for the kind of credential that the user no longer has. */
export function afterCredentialChange(logsIn: boolean): Ruling {
  return (holder) => (holder.logsIn === logsIn ? holder : null);
}

/**
 * Adds the certificate in the user's Secret to the record, and applies the ruling to the user's certificates that are in force.
 */
export async function updateRecord(
  grantee: Grantee,
  userSecret: Secret | null,
  ruling: Ruling,
): Promise<RecordResult> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await updateOnce(grantee, entryOf(grantee, userSecret), ruling);
    } catch (thrown) {
      const isRace =
        thrown instanceof KubeError && ["conflict", "alreadyExists"].includes(thrown.code);
      if (!isRace || attempt === ATTEMPTS_MAX) throw thrown;
    }
  }
}

async function updateOnce(
  grantee: Grantee,
  held: UserCertificate | null,
  ruling: Ruling,
): Promise<RecordResult> {
  const { kube, user, userName, hasNamesakes, now } = grantee;
  const { namespace = "" } = user.metadata;
  const { name: cluster } = user.spec.clusterRef;
  const record = await kube.get<Secret>(SECRET, {
    namespace,
    name: clusterNames(cluster).userCertificates,
  });
  const before = entriesIn(record);
  const isNew =
    held !== null && !isObsolete(held, now) && !before.some(({ serial }) => serial === held.serial);
  const after = [...before, ...(isNew ? [held] : [])].map((entry) => {
    const { holder: formerHolder, ...revoked } = entry;
    if (formerHolder?.user !== userName) return entry;
    if (hasNamesakes && formerHolder.resource !== user.metadata.name) return entry;
    const holder = ruling(formerHolder);
    return holder === null ? revoked : { ...revoked, holder };
  });
  const isChanged = JSON.stringify(before) !== JSON.stringify(after);
  const whyNot = isChanged ? await writeRecord(grantee, record, after) : null;
  const stored = whyNot === null ? after : before;
  // A certificate that merely cannot be recorded is no problem for its user. The next reconcile finds it in the Secret again.
  const revokesMore = after.filter(isRevoked).length > before.filter(isRevoked).length;
  return {
    isRevoked: stored.some((entry) => entry.serial === held?.serial && isRevoked(entry)),
    problem: revokesMore ? whyNot : null,
  };
}

/** Resolves to why the record cannot be written, or to null on success. Rejects if the record has changed since it was read. */
async function writeRecord(
  { kube, user, cluster, now }: Grantee,
  record: Secret | null,
  entries: readonly UserCertificate[],
): Promise<string | null> {
  const { namespace = "" } = user.metadata;
  const { userCertificates: name, authority } = clusterNames(user.spec.clusterRef.name);
  const [signer] = signingCas(await kube.get<Secret>(SECRET, { namespace, name: authority }));
  const isClusterGone = cluster === null || cluster.metadata.deletionTimestamp !== undefined;
  // Without TLS, or once the cluster has gone with its CA, no member accepts these certificates anyway.
  const needsNoCa = isClusterGone || cluster.spec.unsafe?.plaintext === true;
  if (signer === undefined) return needsNoCa ? null : `the Secret ${authority} has no key`;
  if (record !== null && !isCertificateRecord(record, user.spec.clusterRef.name))
    return `the Secret ${name} belongs to another owner`;
  const data = recordData(record, entries, signer, now);
  try {
    if (record !== null) await kube.update<Secret>(SECRET, { ...record, data });
    else if (!isClusterGone) {
      const metadata = metadataOf(cluster, name, { annotations: NOT_PRUNED });
      const head = { apiVersion: apiVersion(SECRET), kind: SECRET.kind, type: "Opaque" };
      await kube.create<Secret>(SECRET, { ...head, metadata, data });
    }
    return null;
  } catch (thrown) {
    if (isRefusal(thrown)) return thrown.message;
    throw thrown;
  }
}

function entryOf({ user, userName }: Grantee, secret: Secret | null): UserCertificate | null {
  const certificate = parse(textOf(secret, "tls.crt") ?? "");
  if (secret === null || certificate === null) return null;
  return {
    serial: toSerial(certificate.serialNumber),
    expires: certificate.validToDate.getTime(),
    holder: {
      resource: user.metadata.name,
      user: userName,
      logsIn: commonNameOf(certificate) !== null,
      request: requestOf(secret),
    },
  };
}

/** Returns a digest of the value with which this QuorateUser or its Secret is annotated for a revocation. */
export function requestOf({ metadata }: KubeObject): string | undefined {
  const value = metadata.annotations?.[REVOKE_ANNOTATION];
  return value === undefined ? undefined : digestOf(value);
}
