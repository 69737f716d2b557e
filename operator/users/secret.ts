/** Builds the Secret with which an application logs in as a QuorateUser. */
import { randomBytes, randomUUID } from "node:crypto";
import { assertDefined } from "../../src/base/assert.ts";
import { FIELD_MANAGER, SECRET, apiVersion } from "../kube/resources.ts";
import type { AddedMetadata, QuorateUser } from "../api/gen/types.ts";
import { digestOf } from "../base/digest.ts";
import type { KubeObject } from "../kube/api.ts";
import { type Pair, secretData, textOf } from "../cluster/model/pem.ts";
import { isOrphanOf } from "../cluster/model/drift.ts";
import { CLUSTER_LABEL } from "../cluster/model/names.ts";
import { verbatimPassword } from "../cluster/model/passwords.ts";
import type { Secret } from "../cluster/model/kube-types.ts";

/** The annotation with the password's ID. The ID is random, so it reveals nothing, and it changes whenever the password does. */
const CREDENTIAL_ANNOTATION = "quorate.io/credential";
/** On a QuorateUser, a new value withdraws its credentials. Its Secret has the value with which they were issued. */
export const REVOKE_ANNOTATION = "quorate.io/revoke-credentials";
const PASSWORD_BYTES = 24;

export interface Login {
  readonly userName: string;
  readonly endpoint: string;
  /** Null if the cluster serves no TLS. */
  readonly tls: (Pair & { readonly ca: string }) | null;
  /** Null if the user logs in with the client certificate instead. */
  readonly password: Password | null;
  /** The value of `REVOKE_ANNOTATION` that has been handled. */
  readonly revokeRequest?: string | undefined;
}

export interface Password {
  readonly text: string;
  readonly id: string;
}

export function isOwnedBy(secret: Secret, { metadata }: QuorateUser): boolean {
  return secret.metadata.ownerReferences?.some(({ uid }) => uid === metadata.uid) ?? false;
}

/** Whether this is the user's Secret but has lost its owner, as happens when a namespace is restored. */
export function isOrphanOfUser(secret: Secret, cluster: KubeObject, userName: string): boolean {
  return isOrphanOf(secret, cluster) && textOf(secret, "username") === userName;
}

/**
 * Returns the password for the user's Secret. `requested` is the password from `spec.passwordSecretRef`, or null if the operator
 * generates one. The password and ID in the `existing` Secret are kept, unless one of them is missing or another password is
 * requested. In those cases, the result has a new ID.
 */
export function passwordFor(
  existing: Secret | null,
  requested: string | null,
  revokeRequest: string | undefined,
): Password {
  const text = existing === null ? null : verbatimPassword(existing);
  const id = existing?.metadata.annotations?.[CREDENTIAL_ANNOTATION];
  if (text !== null && id !== undefined && (requested === null || requested === text))
    return { text, id };
  return {
    text: requested ?? randomBytes(PASSWORD_BYTES).toString("base64url"),
    id: randomUUID() + idSuffixOf(revokeRequest),
  };
}

/** Whether the password with this ID is older than this value of `REVOKE_ANNOTATION`. */
export function isPasswordBefore(id: string, revokeRequest: string | undefined): boolean {
  return !id.endsWith(idSuffixOf(revokeRequest));
}

/** Returns the ID of the Secret's password, or an empty string if it has none. */
export function passwordIdIn(secret: Secret | null): string {
  return secret?.metadata.annotations?.[CREDENTIAL_ANNOTATION] ?? "";
}

/** A password's ID names the last request before it. Earlier releases keep the ID, but would drop any other annotation. */
function idSuffixOf(revokeRequest: string | undefined): string {
  return revokeRequest === undefined ? "" : `.${digestOf(revokeRequest)}`;
}

/** Builds the user's Secret. `inherited` is the metadata that the cluster passes on to every object that is created for it. */
export function buildSecret(
  user: QuorateUser,
  name: string,
  login: Login,
  inherited: AddedMetadata = {},
): Secret & KubeObject {
  const { userName, endpoint, tls, password, revokeRequest } = login;
  const { apiVersion: version, kind, metadata } = user;
  const texts = {
    username: userName,
    endpoints: endpoint,
    ...(tls === null ? {} : { "ca.crt": tls.ca, "tls.crt": tls.certificate, "tls.key": tls.key }),
    ...(password === null ? {} : { password: password.text }),
  };
  return {
    apiVersion: apiVersion(SECRET),
    kind: SECRET.kind,
    metadata: {
      name,
      namespace: assertDefined(metadata.namespace, "a user has a namespace"),
      labels: {
        ...inherited.labels,
        "app.kubernetes.io/managed-by": FIELD_MANAGER,
        [CLUSTER_LABEL]: user.spec.clusterRef.name,
      },
      annotations: {
        ...inherited.annotations,
        ...(password === null ? {} : { [CREDENTIAL_ANNOTATION]: password.id }),
        ...(revokeRequest === undefined ? {} : { [REVOKE_ANNOTATION]: revokeRequest }),
      },
      ownerReferences: [
        {
          apiVersion: version,
          kind,
          name: metadata.name,
          uid: assertDefined(metadata.uid, "a user has a uid"),
          controller: true,
          blockOwnerDeletion: false,
        },
      ],
    },
    type: "Opaque",
    data: secretData(texts),
  };
}
