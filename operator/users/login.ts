/** Works out what the Secret of a QuorateUser contains, and writes it. */
import type { QuorateCluster } from "../api/gen/types.ts";
import { isSameJson } from "../base/json.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import { clusterNames } from "../cluster/model/names.ts";
import { specOf } from "../cluster/model/observed-state.ts";
import { givenPassword, verbatimPassword } from "../cluster/model/passwords.ts";
import { pairIn, textOf } from "../cluster/model/pem.ts";
import type { KubeApi } from "../kube/api.ts";
import { SECRET } from "../kube/resources.ts";
import { certificateFor } from "./certificate.ts";
import { type Grantee, afterCredentialChange, afterRequest, updateRecord } from "./revocation.ts";
import {
  type Login,
  REVOKE_ANNOTATION,
  buildSecret,
  isOwnedBy,
  isPasswordBefore,
  passwordFor,
  passwordIdIn,
} from "./secret.ts";
import { type Outcome, blocked, waiting } from "./status.ts";
import type { Subject } from "./subject.ts";

/** How a user logs in. */
export interface Credential {
  readonly byCertificate: boolean;
  /** The password from `spec.passwordSecretRef`. Null if the operator generates one, or keeps the present one. */
  readonly requested: string | null;
}

/** The Secret of one QuorateUser during one reconcile. */
export class LoginSecret {
  readonly #kube: KubeApi;
  readonly #subject: Subject;
  readonly #cluster: QuorateCluster;
  readonly #grantee: Grantee;
  /** Null while the Secret does not exist. */
  #secret: Secret | null;
  #isRevoked = false;
  /** Why certificates that should be revoked are not. */
  revocationProblem: string | null = null;

  constructor(grantee: Grantee, subject: Subject, cluster: QuorateCluster, secret: Secret | null) {
    this.#kube = grantee.kube;
    this.#subject = subject;
    this.#cluster = cluster;
    this.#grantee = grantee;
    this.#secret = secret;
  }

  /** The credential that the Secret has now, or null if there is no Secret. */
  get held(): Credential | null {
    if (this.#secret === null) return null;
    return { byCertificate: verbatimPassword(this.#secret) === null, requested: null };
  }

  /** Records the Secret's certificate, and revokes the user's certificates if the annotation asks for that. */
  async applyRequest(): Promise<void> {
    const result = await updateRecord(this.#grantee, this.#secret, afterRequest(this.#grantee));
    this.#isRevoked = result.isRevoked;
    this.revocationProblem = result.problem;
  }

  /** Resolves to the credential that the spec asks for, or to the outcome that says why it is not possible. */
  async wanted(): Promise<Credential | Outcome> {
    const { credential, passwordSecretRef } = this.#subject.spec;
    const byCertificate = credential === "Certificate";
    if (byCertificate && specOf(this.#cluster).tls?.client.mode !== "Mutual")
      return blocked(
        "NoCertificates",
        `the cluster ${this.#cluster.metadata.name} does not request client certificates: set credential to Password`,
      );
    if (passwordSecretRef === undefined) return { byCertificate, requested: null };
    // An earlier release may have decoded the same password Secret in another way, for example by keeping a trailing newline. If
    // the password in use is such a reading of the Secret, `givenPassword` keeps it, because applications log in with it.
    const inUse = this.#secret === null ? [] : [verbatimPassword(this.#secret) ?? ""];
    const { name } = passwordSecretRef;
    const { password, problem } = givenPassword((await this.#read(name)) ?? undefined, inUse);
    return password === null
      ? blocked(
          "SecretNotFound",
          problem ?? `there is no Secret ${name} with the key password: create it`,
        )
      : { byCertificate, requested: password };
  }

  /** Resolves to the login for this credential, which is not stored yet, or to the outcome if the CA cannot sign. */
  async prepare(
    { byCertificate, requested }: Credential,
    endpoint: string,
  ): Promise<Login | Outcome> {
    const { user, spec, userName } = this.#subject;
    const request = user.metadata.annotations?.[REVOKE_ANNOTATION];
    // A request counts as handled only once the certificates are revoked. The password does not wait for that.
    const revokeRequest =
      this.revocationProblem === null
        ? request
        : this.#secret?.metadata.annotations?.[REVOKE_ANNOTATION];
    const isLeaked =
      spec.passwordSecretRef === undefined &&
      (this.#isRevoked || isPasswordBefore(passwordIdIn(this.#secret), request));
    // Without the Secret, nothing shows that a password from `passwordSecretRef` has changed, so it does not count as newer.
    const [idInCluster] = user.status?.credentialID?.split("/") ?? [];
    const mayBeEarlier =
      requested !== null &&
      this.#secret === null &&
      idInCluster !== undefined &&
      isPasswordBefore(idInCluster, request);
    const password = byCertificate
      ? null
      : passwordFor(isLeaked ? null : this.#secret, requested, mayBeEarlier ? undefined : request);
    const login = { userName, endpoint, password, revokeRequest };
    if (specOf(this.#cluster).tls === undefined) return { ...login, tls: null };
    // A user with a password gets a certificate too, but one that names no user.
    const tls = await this.#tls(byCertificate ? userName : null);
    return tls === null
      ? waiting("NotIssued", "the certificate authority of the cluster cannot sign yet")
      : { ...login, tls };
  }

  /** Writes the Secret unless it is up to date, and records its certificate. */
  async store(login: Login): Promise<void> {
    const { user, secretName } = this.#subject;
    const secret = buildSecret(user, secretName, login, this.#cluster.spec.inheritedMetadata);
    const before = this.#secret;
    if (before === null || !isOwnedBy(before, user) || !hasSameContent(before, secret))
      await this.#kube.apply(SECRET, secret);
    this.#secret = secret;
    const ruling = afterCredentialChange(login.password === null);
    const result = await updateRecord(this.#grantee, secret, ruling);
    this.#isRevoked = result.isRevoked;
    this.revocationProblem ??= result.problem;
    await this.#deleteFormerSecret();
  }

  async #tls(commonName: string | null): Promise<Login["tls"]> {
    const names = clusterNames(this.#cluster.metadata.name);
    const clientTls = await this.#read(names.clientTls);
    const sources = {
      authority: await this.#read(names.authority),
      serverTls: await this.#read(names.serverTls),
      clientTls,
      held: this.#isRevoked ? null : pairIn(this.#secret),
    };
    const ca = textOf(clientTls, "ca.crt");
    const pair = certificateFor(sources, commonName, this.#grantee.now);
    return ca === null || pair === null
      ? null
      : { certificate: pair.certificate, key: pair.key, ca };
  }

  /** Deletes the user's previous Secret after `secretName` has changed. */
  async #deleteFormerSecret(): Promise<void> {
    const { user, secretName } = this.#subject;
    const name = user.status?.secretName;
    if (name === undefined || name === secretName) return;
    const secret = await this.#read(name);
    if (secret !== null && isOwnedBy(secret, user))
      await this.#kube.delete(SECRET, { namespace: user.metadata.namespace ?? "", name });
  }

  async #read(name: string): Promise<Secret | null> {
    const { namespace = "" } = this.#subject.user.metadata;
    return await this.#kube.get<Secret>(SECRET, { namespace, name });
  }
}

function hasSameContent(existing: Secret, wanted: Secret): boolean {
  return (
    isSameJson(existing.data ?? {}, wanted.data ?? {}) &&
    isSameJson(existing.metadata.labels ?? {}, wanted.metadata.labels ?? {}) &&
    isSameJson(existing.metadata.annotations ?? {}, wanted.metadata.annotations ?? {})
  );
}
