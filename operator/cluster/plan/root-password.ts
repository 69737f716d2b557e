/**
 * Sets the password of root from the Secret that the spec names, and again whenever that Secret changes. An operator without a
 * root certificate needs the old password to set the new one. So the operator keeps every password that root may currently have
 * in a Secret of its own. A new password is saved there before it is set, and the old ones are removed afterward.
 */
import { hasTrait } from "../../api/operations.ts";
import type { Action } from "../model/action.ts";
import { isFollowing } from "../model/observed-state.ts";
import { type Operation, revised } from "../model/journal.ts";
import { passwordsIn, savedAmong, rootPasswordIn, savedPasswords } from "../model/passwords.ts";
import type { Secret } from "../model/kube-types.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";

/**
 * Saves the supplied password in the operator's Secret, even during an operation. The members may already require it, and the
 * user's Secret may change soon. After a restore, the user's Secret may be the only place that has it.
 */
export function planPasswordRecord(view: ClusterView): Action | null {
  const given = suppliedPassword(view);
  if (given === null || given.saved.includes(given.password)) return null;
  // The Secret's bytes can mean several passwords, because earlier releases did not remove a line ending. All of them are saved,
  // since data from a backup or from a followed cluster may have the password as an earlier release set it.
  const passwords = [...new Set([...given.saved, ...passwordsIn(given.secret)])];
  return { kind: "savePasswords", passwords };
}

export function planRootPassword(view: ClusterView): Action | null {
  const given = suppliedPassword(view);
  // A cluster that follows another one has the users of that one.
  if (given === null || isFollowing(view.observed)) return null;
  const { secret, password, saved } = given;
  // The password must be saved before it is set. It is unsaved here if Kubernetes has refused the write of `planPasswordRecord`.
  if (!saved.includes(password)) return null;
  // Several saved passwords come from the user's Secret. `choosePassword` keeps the one that root has, or else the most likely.
  if (savedAmong(secret, saved).length > 1) return { kind: "choosePassword" };
  // The journal records the version of the Secret from which the password was last set. `enableAuth` sets the password.
  const secretVersion = `${secret.metadata.uid ?? ""}/${secret.metadata.resourceVersion ?? ""}`;
  if (secretVersion !== view.journal.rootPassword)
    return {
      kind: "enableAuth",
      afterwards: revised(view.journal, { rootPassword: secretVersion }),
    };
  // The password is set, so the old ones are no longer needed.
  return saved.length === 1 ? null : { kind: "savePasswords", passwords: [password] };
}

/** Sets the password while an operation waits, since the wait may be long. */
export function planPasswordMeanwhile(view: ClusterView, operation: Operation): Action | null {
  return hasTrait(operation, "replacesData") ? null : planRootPassword(view);
}

interface SuppliedPassword {
  readonly secret: Secret;
  readonly password: string;
  /** The passwords in the operator's own Secret. */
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

/** Why authentication cannot be turned on; null if it can, or is not asked for. */
export function refusedAuth(view: ClusterView): string | null {
  const name = view.spec.auth?.rootSecretRef.name;
  if (name === undefined) return null;
  const { password, problem } = rootPasswordIn(view.observed, name);
  if (password !== null) return null;
  return problem ?? `the Secret ${name} has no key "password": ${REMEDIES.addPassword()}`;
}
