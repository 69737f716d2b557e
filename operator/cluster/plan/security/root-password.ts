/**
 * Sets the password of root from the Secret that the spec names, and again whenever that Secret changes. An operator without a
 * root certificate needs the old password to set the new one. So the operator keeps every password that root may currently have
 * in a Secret of its own. A new password is saved there before it is set, and the old ones are removed afterward.
 */
import { hasTrait } from "../../../api/operations.ts";
import type { Action } from "../../model/action.ts";
import { isFollowing } from "../../model/observed-state.ts";
import { type Operation, revised } from "../../model/journal.ts";
import {
  passwordsIn,
  savedPasswordsFrom,
  rootPasswordIn,
  savedPasswords,
} from "../../model/passwords.ts";
import type { Secret } from "../../model/kube-types.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { isAuthOff, wasAuthTurnedOff } from "./authentication.ts";

/**
 * Saves the supplied password in the operator's Secret, even during an operation. The members may already require it, and the
 * user's Secret may change soon. After a restore, the user's Secret may be the only place that has it.
 */
export function planPasswordRecord(view: ClusterView): Action | null {
  const given = suppliedPassword(view);
  if (given === null || given.saved.includes(given.password)) return null;
  // The Secret's bytes can mean several passwords: "abc\n" means "abc", but earlier releases kept the line ending. All of them
  // are saved, since data from a backup or from a followed cluster may have the password as an earlier release set it.
  const passwords = [...new Set([...given.saved, ...passwordsIn(given.secret)])];
  return { kind: "savePasswords", passwords };
}

/**
 * Returns the next step toward giving root the password in the user's Secret, or null if there is nothing to do. After
 * `planPasswordRecord` has saved the password, the steps are:
 *
 * 1. If the Secret can mean several passwords, choose one of them.
 * 2. Set the password in the cluster.
 * 3. Remove the old passwords from the operator's Secret.
 */
export function planRootPassword(view: ClusterView): Action | null {
  const { journal } = view;
  if (wasAuthTurnedOff(view)) return { kind: "enableAuthAgain" };
  const supplied = suppliedPassword(view);
  // A cluster that follows another one has the users of that one.
  if (supplied === null || isFollowing(view.observed)) return null;
  const { secret, password, saved } = supplied;
  // The password must be saved before it is set. It is unsaved here if Kubernetes has refused the write of `planPasswordRecord`.
  if (!saved.includes(password)) return null;
  // If more than one meaning of the Secret is saved, `choosePassword` keeps the one that root has, or else the most likely one.
  if (savedPasswordsFrom(secret, saved).length > 1) return { kind: "choosePassword" };
  // The journal records the version of the Secret from which the password was last set. `enableAuth` sets the password.
  const secretVersion = `${secret.metadata.uid ?? ""}/${secret.metadata.resourceVersion ?? ""}`;
  if (secretVersion !== journal.rootPassword)
    return {
      kind: "enableAuth",
      afterwards: revised(journal, { rootPassword: secretVersion, authentication: "Enforced" }),
    };
  // The password is set, so the old ones are no longer needed.
  return saved.length === 1 ? null : { kind: "savePasswords", passwords: [password] };
}

/**
 * Sets the password while an operation waits, since the wait may be long. The exception is an operation that replaces the data,
 * such as a restore, because root may have another password in the new data.
 */
export function planPasswordDuringOperation(
  view: ClusterView,
  operation: Operation,
): Action | null {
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

/** Returns why authentication cannot be turned on. Returns null if it can, or if the spec does not ask for it. */
export function whyAuthCannotBeEnabled(view: ClusterView): string | null {
  const name = view.spec.auth?.rootSecretRef.name;
  if (name === undefined) return null;
  const { password, problem } = rootPasswordIn(view.observed, name);
  if (password !== null) return null;
  const why = view.observed.secrets.has(name)
    ? (problem ?? `the Secret ${name} has no key "password": ${REMEDIES.addPassword()}`)
    : `the Secret ${name} does not exist: ${REMEDIES.createRootSecret()}`;
  return `${why}. Until then, ${whatHappensWithoutPassword(view)}`;
}

function whatHappensWithoutPassword(view: ClusterView): string {
  if (view.journal.authentication === "Awaited")
    return "the Services for clients select no member, because authentication is not on";
  return isAuthOff(view)
    ? "the members serve without authentication"
    : "the authentication settings do not change";
}
