/**
 * Declares the operations of a cluster, which are the values of `status.operation.type`. While an operation makes progress, its
 * name is also the reason of the cluster's condition `Ready`. Journals store these names.
 */

/** A property of an operation that the operator's other decisions depend on. */
type Trait =
  /**
   * The operation disturbs working members, or their StatefulSet. It waits while the operator cannot write an object that pods
   * need in order to start, such as the StatefulSet or a Secret.
   */
  | "disruptive"
  /**
   * The operation transfers the leadership away from a member before it stops or removes that member. If the transfer fails
   * several times, the operation continues without it.
   */
  | "transferIsOptional"
  /** The operation starts or stops the whole cluster. No backup begins meanwhile. The operation also runs in a frozen cluster. */
  | "startsOrStops"
  /**
   * The operation changes the set of voters. This matters after RepairCorruption has failed because no majority of the members
   * had the same data. The new voters may have such a majority, so the operator compares the data again.
   */
  | "changesMembers"
  /** The operation gives the cluster other data, in which root and other users may have other passwords. */
  | "replacesData"
  /**
   * The operation keeps one member's disk, and deletes the other disks at its end. The administrator has acknowledged that loss.
   */
  | "discardsDisks";

interface OperationRow {
  /** What the operation does, as a description for users. */
  readonly means: string;
  readonly traits: readonly Trait[];
}

export const OPERATIONS = {
  Bootstrap: {
    means: "The first member of a new cluster starts.",
    traits: ["startsOrStops", "replacesData"],
  },
  AddMember: {
    means: "A member joins as a learner and becomes a voter.",
    traits: ["changesMembers"],
  },
  RemoveMember: {
    means:
      "The member with the highest number is removed, because spec.replicas was lowered or an additional member is no longer needed.",
    traits: ["transferIsOptional", "changesMembers"],
  },
  ReplaceMember: {
    means:
      "A member is removed and its volume is deleted. A member with an empty volume takes its place.",
    traits: ["changesMembers"],
  },
  RecreatePod: {
    means: "The pod of an unhealthy member is deleted, so that Kubernetes creates a new one.",
    traits: [],
  },
  Roll: {
    means:
      "Pods get a new template, one at a time. Each pod restarts, unless only CPU and memory change.",
    traits: ["disruptive", "transferIsOptional"],
  },
  GrowVolumes: {
    means: "The StatefulSet is recreated with a new volume claim template. The pods keep running.",
    traits: ["disruptive"],
  },
  Hibernate: {
    means: "All pods stop, because spec.replicas is 0.",
    traits: ["startsOrStops"],
  },
  Wake: {
    means: "All pods start again.",
    traits: ["startsOrStops"],
  },
  RepairSpace: {
    means: "The operator compacts and defragments the database to clear the alarm NOSPACE.",
    traits: [],
  },
  RepairCorruption: {
    means:
      "The operator compares the data of all members to clear the alarm CORRUPT, and fences a member that the others outvote.",
    traits: [],
  },
  Defragment: {
    means: "A QuorateTask defragments members.",
    traits: [],
  },
  MoveLeader: {
    means: "A QuorateTask transfers the leadership to another member.",
    traits: [],
  },
  Downgrade: {
    means: "A QuorateTask allows a downgrade to the previous minor version.",
    traits: [],
  },
  RecoverQuorum: {
    means: "A QuorateTask recovers the cluster from the data of one member.",
    traits: ["startsOrStops", "changesMembers", "replacesData", "discardsDisks"],
  },
  MovePeers: {
    means: "Members get new peer URLs, because TLS is being turned on or off.",
    traits: ["disruptive"],
  },
  RotateAuthority: {
    means: "The certificate authority of the cluster is replaced.",
    traits: ["disruptive"],
  },
  Restore: {
    means: "A snapshot is restored.",
    traits: ["startsOrStops", "changesMembers", "replacesData", "discardsDisks"],
  },
} satisfies Record<string, OperationRow>;

export type OperationType = keyof typeof OPERATIONS;

/** Returns the description of an operation type, or null for a type that only an operator of another version knows. */
export function findOperation(type: string): OperationRow | null {
  return Object.hasOwn(OPERATIONS, type) ? OPERATIONS[type as OperationType] : null;
}

/** Returns whether the operation has the trait. Returns false if there is no operation. */
export function hasTrait(
  operation: { readonly type?: string } | null | undefined,
  trait: Trait,
): boolean {
  return findOperation(operation?.type ?? "")?.traits.includes(trait) ?? false;
}
