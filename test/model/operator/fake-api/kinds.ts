/** The API server's rules for each kind, as far as the operator's tests need them. */
import {
  CONFIG_MAP,
  CSI_DRIVER,
  DEPLOYMENT,
  EVENT,
  JOB,
  LEASE,
  NAMESPACE,
  NETWORK_POLICY,
  NODE,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  SECRET,
  SERVICE,
  SERVICE_ACCOUNT,
  STATEFUL_SET,
  STORAGE_CLASS,
} from "../../../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef, Resource } from "../../../../operator/kube/api.ts";
import { quantityOf } from "../../../../operator/api/quantity.ts";
import type { Claim } from "../../../../operator/cluster/model/kube-types.ts";

/** How server-side apply merges a list: by keys or as a set. A list without a rule is one value. */
export type ListRule = { readonly keys: readonly string[] } | "set";

export interface Kind {
  readonly resource: Resource;
  /** The status is a subresource. */
  readonly status: boolean;
  /** metadata.generation counts changes outside metadata and status. */
  readonly generation: boolean;
  /** Keys are paths without list items: `spec.template.spec.containers`. */
  readonly lists: Readonly<Record<string, ListRule>>;
  /** Paths of maps and structs that are applied as one value. */
  readonly atomic: readonly string[];
  /** The error for an update of an immutable field; null if the update is allowed. */
  readonly immutable?: (before: KubeObject, after: KubeObject) => string | null;
  /** Why an admission plugin refuses an update; null if it does not. */
  readonly admit?: (before: KubeObject, after: KubeObject, get: Lookup) => string | null;
}

type Lookup = (resource: Resource, ref: ObjectRef) => KubeObject | null;

const NAME: ListRule = { keys: ["name"] };

/** Merge rules for the lists of a pod spec at the path `at`. */
export function podLists(at: string): Record<string, ListRule> {
  const lists: Record<string, ListRule> = {
    [`${at}.volumes`]: NAME,
    [`${at}.imagePullSecrets`]: NAME,
    [`${at}.hostAliases`]: { keys: ["ip"] },
    [`${at}.topologySpreadConstraints`]: { keys: ["topologyKey", "whenUnsatisfiable"] },
  };
  for (const containers of ["containers", "initContainers"]) {
    const path = `${at}.${containers}`;
    lists[path] = NAME;
    lists[`${path}.env`] = NAME;
    lists[`${path}.ports`] = { keys: ["containerPort", "protocol"] };
    lists[`${path}.volumeMounts`] = { keys: ["mountPath"] };
  }
  return lists;
}

const META: Readonly<Record<string, ListRule>> = {
  "metadata.finalizers": "set",
  "metadata.ownerReferences": { keys: ["uid"] },
};
const CONDITIONS: Readonly<Record<string, ListRule>> = { "status.conditions": { keys: ["type"] } };

/** A custom resource with a status and a generation, and the merge rules of its lists. */
export function customKind(
  resource: Resource,
  lists: Readonly<Record<string, ListRule>> = {},
): Kind {
  return { resource, status: true, generation: true, lists: { ...META, ...lists }, atomic: [] };
}

function kind(of: Resource, options: Partial<Kind> = {}): Kind {
  const { lists = {}, ...rest } = options;
  return {
    resource: of,
    status: false,
    generation: false,
    atomic: [],
    ...rest,
    lists: { ...META, ...CONDITIONS, ...lists },
  };
}

const SET_MAY_CHANGE: readonly string[] = [
  "replicas",
  "ordinals",
  "template",
  "updateStrategy",
  "revisionHistoryLimit",
  "persistentVolumeClaimRetentionPolicy",
  "minReadySeconds",
];

export const BUILT_IN: readonly Kind[] = [
  kind(NAMESPACE, { status: true }),
  kind(NODE, { status: true }),
  kind(PERSISTENT_VOLUME, { status: true }),
  kind(POD, {
    status: true,
    generation: true,
    lists: podLists("spec"),
    immutable: (before, after) =>
      sameExcept(before, after, [
        "containers",
        "initContainers",
        "tolerations",
        "activeDeadlineSeconds",
      ])
        ? null
        : "pod updates may not change fields other than `spec.containers[*].image`",
  }),
  kind(PERSISTENT_VOLUME_CLAIM, {
    status: true,
    immutable: refusedClaim,
    admit: refusedResize,
  }),
  kind(CONFIG_MAP),
  kind(SECRET),
  kind(SERVICE_ACCOUNT),
  kind(SERVICE, {
    status: true,
    lists: { "spec.ports": { keys: ["port", "protocol"] } },
    atomic: ["spec.selector"],
  }),
  kind(STATEFUL_SET, {
    status: true,
    generation: true,
    lists: podLists("spec.template.spec"),
    atomic: ["spec.selector"],
    immutable: (before, after) =>
      sameExcept(before, after, SET_MAY_CHANGE)
        ? null
        : "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
  }),
  kind(DEPLOYMENT, {
    status: true,
    generation: true,
    lists: podLists("spec.template.spec"),
    atomic: ["spec.selector"],
  }),
  kind(JOB, {
    status: true,
    generation: true,
    lists: podLists("spec.template.spec"),
    atomic: ["spec.selector"],
    immutable: (before, after) =>
      sameExcept(before, after, [
        "suspend",
        "parallelism",
        "ttlSecondsAfterFinished",
        "activeDeadlineSeconds",
        "backoffLimit",
      ])
        ? null
        : "spec.template: field is immutable",
  }),
  kind(POD_DISRUPTION_BUDGET, { status: true, generation: true, atomic: ["spec.selector"] }),
  kind(NETWORK_POLICY, {
    generation: true,
    atomic: ["spec.podSelector"],
  }),
  kind(STORAGE_CLASS),
  kind(CSI_DRIVER),
  kind(LEASE),
  kind(EVENT),
];

function sizesOf(claim: Claim): { readonly asked: number; readonly has: number } {
  return {
    asked: quantityOf(claim.spec?.resources?.requests?.storage ?? 0),
    has: quantityOf(claim.status?.capacity?.storage ?? 0),
  };
}

function refusedClaim(before: KubeObject, after: KubeObject): string | null {
  const isBound = (after as Claim).status?.phase === "Bound";
  const mutable = ["volumeName", ...(isBound ? ["resources", "volumeAttributesClassName"] : [])];
  if (!sameExcept(before, after, mutable))
    return "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
  const { asked } = sizesOf(after as Claim);
  const from = sizesOf(before as Claim);
  return asked < from.asked && asked <= from.has
    ? "spec.resources.requests.storage: Forbidden: field can not be less than status.capacity"
    : null;
}

/** The admission plugin PersistentVolumeClaimResize. */
function refusedResize(before: KubeObject, after: KubeObject, get: Lookup): string | null {
  const claim = before as Claim;
  if (sizesOf(after as Claim).asked <= sizesOf(claim).asked) return null;
  const name = claim.spec?.storageClassName ?? "";
  const found = name === "" ? null : get(STORAGE_CLASS, { namespace: null, name });
  return (found as { allowVolumeExpansion?: boolean } | null)?.allowVolumeExpansion === true
    ? null
    : "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize";
}

function sameExcept(before: KubeObject, after: KubeObject, names: readonly string[]): boolean {
  const rest = (object: KubeObject): string => {
    const spec = (object as { spec?: object }).spec ?? {};
    const kept = Object.entries(spec).filter(([name]) => !names.includes(name));
    return JSON.stringify(kept.toSorted(([a], [b]) => (a < b ? -1 : 1)));
  };
  return rest(before) === rest(after);
}
