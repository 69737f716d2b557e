/**
 * Sets root's password from the Secret that the spec names, and again when it changes. An operator without a certificate of root
 * needs the old password to set the new one. So a Secret of its own holds every password that root may have now: a new one is
 * saved there before it is set, and the old ones are removed afterwards.
 */
import { parsePasswords } from "../../../src/base/text.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { hasTrait } from "../../api/operations.ts";
import type { Action } from "../model/action.ts";
import { textOf } from "../model/certificates.ts";
import { isFollowing } from "../model/followed.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { type Operation, revised } from "../model/journal.ts";
import { clusterNames } from "../model/names.ts";
import { type GivenPassword, givenPassword, passwordsIn, savedAmong } from "../model/passwords.ts";
import type { Secret } from "../model/kube-types.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";

/** Key in the operator's own Secret. Its value is a JSON list. */
export const PASSWORDS_KEY = "passwords";

/**
 * Saves the password at any time, also during an operation: the members may require it already, and the user's Secret may change
 * soon. After a restore, that Secret may be the only place that has it.
 */
export function planPasswordRecord(view: ClusterView): Action | null {
  const given = suppliedPassword(view);
  if (given === null || given.saved.includes(given.password)) return null;
  // Data from a backup or from a followed cluster may have the password as an earlier release set it.
  const passwords = [...new Set([...given.saved, ...passwordsIn(given.secret)])];
  return { kind: "savePasswords", passwords };
}

export function planRootPassword(view: ClusterView): Action | null {
  const given = suppliedPassword(view);
  // A cluster that follows another one has the users of that one.
  if (given === null || isFollowing(view.observed)) return null;
  const { secret, password, saved } = given;
  // The plan comes here without `planPasswordRecord` if Kubernetes refuses that.
  if (!saved.includes(password)) return null;
  if (savedAmong(secret, saved).length > 1) return { kind: "choosePassword" };
  const mark = `${secret.metadata.uid ?? ""}/${secret.metadata.resourceVersion ?? ""}`;
  if (mark !== view.journal.rootPassword)
    return { kind: "enableAuth", afterwards: revised(view.journal, { rootPassword: mark }) };
  return saved.length === 1 ? null : { kind: "savePasswords", passwords: [password] };
}

/** Sets the password while an operation waits, since it may wait for long. */
export function planPasswordMeanwhile(view: ClusterView, operation: Operation): Action | null {
  return hasTrait(operation, "replacesData") ? null : planRootPassword(view);
}

interface SuppliedPassword {
  readonly secret: Secret;
  readonly password: string;
  readonly saved: readonly string[];
}

/** The password in the user's Secret; null if there is none, or while the cluster has no quorum. */
function suppliedPassword({
  spec: { auth },
  memberList,
  observed,
}: ClusterView): SuppliedPassword | null {
  if (auth === undefined || memberList === null) return null;
  const { secrets, cluster } = observed;
  const secret = secrets.get(auth.rootSecretRef.name);
  const { password } = rootPasswordIn(observed, auth.rootSecretRef.name);
  if (secret === undefined || password === null) return null;
  return { secret, password, saved: savedPasswords(secrets, cluster.metadata.name) };
}

/** The password that root should have according to the Secret `name`. */
export function rootPasswordIn(
  { secrets, cluster }: Pick<ObservedState, "secrets" | "cluster">,
  name: string,
): GivenPassword {
  return givenPassword(secrets.get(name), savedPasswords(secrets, cluster.metadata.name));
}

/** Passwords that root may have, the most likely first: the saved ones, then the one in the user's Secret. */
export function rootPasswords(
  secrets: ObservedState["secrets"],
  cluster: string,
  spec: DefaultedClusterSpec | undefined,
): readonly string[] {
  const name = spec?.auth?.rootSecretRef.name;
  const given = name === undefined ? [] : passwordsIn(secrets.get(name));
  return [...new Set([...savedPasswords(secrets, cluster), ...given])];
}

export function savedPasswords(
  secrets: ReadonlyMap<string, Secret>,
  cluster: string,
): readonly string[] {
  const text = textOf(secrets.get(clusterNames(cluster).operatorAuth), PASSWORDS_KEY);
  try {
    return parsePasswords(text ?? "[]");
  } catch {
    return [];
  }
}

/** Why authentication cannot be turned on; null if it can, or is not asked for. */
export function refusedAuth(view: ClusterView): string | null {
  const name = view.spec.auth?.rootSecretRef.name;
  if (name === undefined) return null;
  const { password, problem } = rootPasswordIn(view.observed, name);
  if (password !== null) return null;
  return problem ?? `the Secret ${name} has no key "password": ${REMEDIES.addPassword()}`;
}
