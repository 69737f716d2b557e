/**
 * Declares the actions of a cluster's reconcile. The planners in ../plan choose one action, and ../act/act.ts carries it out. The
 * reconcile then ends, and the next one reads everything again.
 *
 * An action's `uid` is that of the object that the planner saw, so that the action cannot affect a newer object with the same
 * name.
 */
import type { RaisedAlarm } from "../../members/port.ts";
import type { KubeObject, ObjectMeta, Resource } from "../../kube/api.ts";
import type { WaitReason } from "../../api/conditions.ts";
import type { ManagedCertificate } from "./managed-certificates.ts";
import type { MetadataChange } from "./inherited.ts";
import type { Journal } from "./journal.ts";
import type { Container } from "./kube-types.ts";
import type { RestoreJob, VolumeCopy } from "./backup-port.ts";
import type { ClaimChange } from "./volumes.ts";

/** An object as the operator wants it to be. */
export interface AppliedObject {
  readonly resource: Resource;
  readonly object: KubeObject;
  /**
   * Set if the operator has applied this same `object` before, and something else has since changed the live object. It is the
   * path of the first field that differs.
   */
  readonly changedField?: string;
}

/** A change to the labels, annotations, or owners of one object. */
export interface ObjectMetadata {
  readonly resource: Resource;
  readonly name: string;
  readonly uid: string;
  readonly change: MetadataChange | Pick<ObjectMeta, "resourceVersion" | "ownerReferences">;
}

export type Action =
  // The journal, and the objects that the cluster owns:
  /** Writes the journal, unless the stored journal has changed since it was read. */
  | { readonly kind: "journal"; readonly document: Journal }
  /** Applies owned objects that differ from the desired ones. Fails at an object that belongs to another owner. */
  | { readonly kind: "apply"; readonly objects: readonly AppliedObject[] }
  /** Deletes an owned object that is not needed any more. */
  | {
      readonly kind: "deleteOwned";
      readonly resource: Resource;
      readonly name: string;
      readonly uid: string;
    }
  // New claims:
  /** Creates the claim of an ordinal before its pod exists. `copy` is the VolumeSnapshot to copy, or null for an empty volume. */
  | { readonly kind: "createClaim"; readonly ordinal: number; readonly copy: VolumeCopy | null }
  /**
   * Creates the claim of the surge member during a move to another kind of volume. The claim gets the storage settings of the
   * newest spec, which may not be accepted yet.
   */
  | { readonly kind: "createNewVolume"; readonly ordinal: number }
  // The Jobs of a restore:
  | { readonly kind: "createJob"; readonly job: RestoreJob }
  /** Also deletes a backup's Job whose pod might otherwise keep running, or keep a claim in use. */
  | { readonly kind: "deleteJob"; readonly name: string }
  // Certificates:
  /** Creates the Secret of the operator's CA. */
  | { readonly kind: "createCa" }
  /** Creates or replaces the peers' CA. `createdWith` is the fingerprint of the cluster's newest CA. */
  | { readonly kind: "renewPeerCa"; readonly createdWith: string }
  /** Creates the record of users' certificates, or removes its expired entries. */
  | { readonly kind: "writeCertificateRecord" }
  /** Writes a certificate, its key, and its trust bundle into a Secret. */
  | { readonly kind: "issue"; readonly leaf: ManagedCertificate }
  /** Changes the CAs. "introduce" adds trust in a new CA, "promote" signs with the new CA, and "retire" drops the old CA. */
  | { readonly kind: "rotateCa"; readonly stage: "introduce" | "promote" | "retire" }
  // Pods, their StatefulSet, and existing claims:
  /** Writes the ConfigMap with the members' boot tickets, if the journal is newer than that ConfigMap. */
  | { readonly kind: "bootFiles" }
  | {
      readonly kind: "labelPod";
      readonly name: string;
      readonly uid: string;
      /** Null removes a label or an annotation. */
      readonly labels: Readonly<Record<string, string | null>>;
      readonly annotations: Readonly<Record<string, string | null>>;
    }
  /**
   * Changes only the owners, labels, or annotations of objects, such as pods, claims, and Secrets, that `apply` does not update
   * for such a change.
   */
  | { readonly kind: "metadata"; readonly changes: readonly ObjectMetadata[] }
  /** Changes CPU and memory of a running pod. */
  | {
      readonly kind: "resizePod";
      readonly name: string;
      readonly uid: string;
      readonly containers: readonly Container[];
    }
  | { readonly kind: "scale"; readonly replicas: number; readonly resourceVersion: string }
  /** Deletes the StatefulSet but not its pods, so that the StatefulSet can be recreated with another claim template. */
  | { readonly kind: "orphanStatefulSet"; readonly uid: string }
  /** Deletes the StatefulSet with its pods, because the cluster is deleted. */
  | { readonly kind: "deleteStatefulSet"; readonly uid: string }
  | {
      readonly kind: "deletePod";
      readonly name: string;
      readonly uid: string;
      /**
       * Set if the pod is deleted because nothing runs in it. The deletion then fails if the pod has changed since it was read.
       */
      readonly resourceVersion?: string;
      /**
       * Set to the member's peer URL if the pod is deleted before its node has confirmed that the pod has stopped. The action
       * fails while the current member list has a member at this URL, because that member might still vote.
       */
      readonly vacated?: string;
    }
  /**
   * Deletes a claim. `vacated` is the peer URL of the member that used it, and the action fails while the current member list
   * still has a member at this URL. It is null if no check is needed, for example because the administrator has acknowledged the
   * loss.
   */
  | {
      readonly kind: "deleteClaim";
      readonly name: string;
      readonly uid: string;
      readonly vacated: string | null;
    }
  /** Expands a claim, or changes its VolumeAttributesClass. */
  | ClaimChange
  // Requests to the members:
  /** Adds a learner. */
  | { readonly kind: "memberAdd"; readonly peerUrl: string }
  /** Replaces all peer URLs of the member by this one. */
  | { readonly kind: "memberMove"; readonly id: string; readonly peerUrl: string }
  | { readonly kind: "memberPromote"; readonly id: string }
  | { readonly kind: "memberRemove"; readonly id: string }
  | { readonly kind: "moveLeader"; readonly from: string; readonly targetId: string }
  | { readonly kind: "disarm"; readonly alarm: RaisedAlarm }
  /** Makes a frozen cluster follow the cluster that has taken over. */
  | { readonly kind: "beginFollowing" }
  /**
   * The next reconcile cannot tell from the cluster whether a compaction was done. So the action has a journal, `afterwards`,
   * which it writes once it has succeeded. If that write fails, the action is repeated, which does no harm. The same applies to
   * `defragment` and `enableAuth`.
   */
  | { readonly kind: "compact"; readonly revision: number; readonly afterwards: Journal }
  | { readonly kind: "defragment"; readonly member: string; readonly afterwards: Journal }
  // Authentication:
  | { readonly kind: "enableAuth"; readonly afterwards: Journal }
  /** Turns authentication on after someone has turned it off. Root gets the password that the operator knows. */
  | { readonly kind: "enableAuthAgain" }
  /**
   * The user's Secret for root can mean several passwords, for example its text with and without a line ending, and
   * `savePasswords` may have saved more than one of them. This keeps the one that root has, or else the most likely one.
   */
  | { readonly kind: "choosePassword" }
  /** Saves the passwords that root may have in the operator's own Secret, for later logins of the operator. */
  | { readonly kind: "savePasswords"; readonly passwords: readonly string[] }
  /** Removes users that the operator made, with their roles. */
  | { readonly kind: "removeUsers"; readonly names: readonly string[] }
  // The custom resources:
  | { readonly kind: "taskStatus"; readonly task: string; readonly changes: TaskProgress }
  | { readonly kind: "deleteTask"; readonly task: string; readonly uid: string }
  /** Adds or removes the operator's finalizer on the QuorateCluster. */
  | { readonly kind: "finalizer"; readonly present: boolean }
  // Actions that change nothing:
  /** Nothing can be done now. `message` says what is missing and, if `stalled`, what the administrator can do. */
  | Wait
  /** The cluster matches its spec. */
  | { readonly kind: "settled" };

/** Each action by its kind. */
export type Actions = { [One in Action as One["kind"]]: One };

export interface Wait {
  readonly kind: "wait";
  readonly reason: WaitReason;
  readonly message: string;
  readonly afterMs: number;
  /** Waiting alone will not help. */
  readonly stalled: boolean;
}

/** An action that has not worked, so that the plan continues without it (see setbacks.ts). `wait` has the reason. */
export interface Setback {
  readonly action: Action;
  readonly wait: Wait;
}

export interface TaskProgress {
  readonly phase: "Pending" | "Running" | "Complete" | "Failed";
  readonly message: string;
  /** The reason of the task's conditions. If absent, the phase is the reason. */
  readonly reason?: "NotRepeated";
  readonly operationID?: string;
  readonly revision?: number;
}

const SOON_MS = 2_000;
const STALLED_MS = 30_000;

export function wait(reason: WaitReason, message: string, afterMs: number = SOON_MS): Wait {
  return { kind: "wait", reason, message, afterMs, stalled: false };
}

export function stalled(reason: WaitReason, message: string): Wait {
  return { kind: "wait", reason, message, afterMs: STALLED_MS, stalled: true };
}

export function awaitMemberList(): Action {
  return wait("AwaitMemberList", "the member list cannot be read, because no quorum answers");
}
