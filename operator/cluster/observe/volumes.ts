/** Finds out which nodes can mount a volume, whether those nodes still exist, and which changes of volumes Kubernetes rejects. */
import type { QuorateCluster } from "../../api/gen/types.ts";
import { NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeErrorCode, type KubeObject } from "../../kube/api.ts";
import type { Claim, Node, NodeSelector, NodeTerm, Pod, StatefulSet } from "../model/kube-types.ts";
import {
  type ClaimChange,
  changeKey,
  claimChanges,
  claimPatch,
  specForClaims,
} from "../model/volumes.ts";
import type { Journal } from "../model/journal.ts";
import { HOSTNAME_LABEL } from "../model/names.ts";
import type { ObservedState } from "../model/observed-state.ts";

interface Volume extends KubeObject {
  readonly spec?: { readonly nodeAffinity?: { readonly required?: NodeSelector } };
}

/** The errors of a dry run which mean that Kubernetes rejects the change. */
const REFUSALS: ReadonlySet<KubeErrorCode> = new Set(["forbidden", "invalid", "notFound"]);

/**
 * Resolves to the names of the claims whose volumes no node can mount. Only the claims of pending pods are checked. The result is
 * empty if the operator may not read volumes or nodes.
 */
export async function findClaimsWithoutNode(
  kube: KubeApi,
  pods: ReadonlyMap<string, Pod>,
  claims: ReadonlyMap<string, Claim>,
  journal?: Journal,
): Promise<Pick<ObservedState, "strandedClaims" | "claimsWithoutNode">> {
  const isTaken = ({ metadata }: KubeObject): boolean =>
    journal?.accepted.spec.scheduling.hosts === "Required" &&
    [...pods.values()].some(({ spec }) => spec?.nodeName === metadata.name);
  const strandedClaims = new Set<string>();
  const claimsWithoutNode = new Map<string, readonly string[]>();
  for (const [name, claim] of claims) {
    const volume = claim.spec?.volumeName;
    // The claim of the pod kv-0 is named data-kv-0.
    const pod = pods.get(name.slice("data-".length));
    if (volume === undefined || pod?.status?.phase !== "Pending") continue;
    const terms = (await readVolumeNodeTerms(kube, volume)) ?? [];
    if (await areHostsGone(kube, terms)) strandedClaims.add(name);
    // A pod that has a node needs no list of nodes, which is long for a zone.
    const nodes = pod.spec?.nodeName === undefined ? await listNodes(kube, terms) : null;
    if (strandedClaims.has(name) || nodes?.every(isTaken) === true)
      claimsWithoutNode.set(name, nodes?.map(({ metadata }) => metadata.name) ?? []);
  }
  return { strandedClaims, claimsWithoutNode };
}

/**
 * Resolves to the terms that select the nodes that can mount the volume. The list is empty if every node can mount it. Resolves
 * to null if the volume is missing, or if the operator may not read it.
 */
export async function readVolumeNodeTerms(
  kube: KubeApi,
  volume: string,
): Promise<readonly NodeTerm[] | null> {
  const ref = { namespace: null, name: volume };
  const object = await nullIfForbidden(kube.get<Volume>(PERSISTENT_VOLUME, ref));
  return object === null ? null : (object.spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []);
}

/** Whether the terms allow only certain hosts, and none of those hosts is a node any more. */
async function areHostsGone(kube: KubeApi, terms: readonly NodeTerm[]): Promise<boolean> {
  const hostTerms = terms.map(({ matchExpressions = [] }) => ({
    matchExpressions: matchExpressions.filter(({ key }) => key === HOSTNAME_LABEL),
  }));
  return (await listNodes(kube, hostTerms))?.length === 0;
}

/**
 * Resolves to the nodes that match each term. Only requirements with the operator In count, as CSI drivers write no others.
 * Resolves to null if the terms set no such limit, if a term is no valid selector, or if the operator may not read nodes.
 */
export async function listNodes(kube: KubeApi, terms: readonly NodeTerm[]): Promise<Node[] | null> {
  const selectors = terms.map(({ matchExpressions = [] }) =>
    matchExpressions
      .filter(({ operator }) => operator === "In")
      .map(({ key, values = [] }) => `${key} in (${values.join(",")})`)
      .join(","),
  );
  // A node needs to match only one of the terms.
  if (selectors.length === 0 || selectors.includes("")) return null;
  const nodes: Node[] = [];
  for (const labelSelector of selectors) {
    // Kubernetes stores any text as a value in the topology of a StorageClass, but accepts only label values in a selector.
    const listing = kube.list<Node>(NODE, { namespace: null, labelSelector });
    const list = await nullIfRejected(listing, ["forbidden", "invalid"]);
    if (list === null) return null;
    nodes.push(...list.items);
  }
  return nodes;
}

export function nullIfForbidden<T>(reading: Promise<T | null>): Promise<T | null> {
  return nullIfRejected(reading, ["forbidden"]);
}

async function nullIfRejected<T>(
  reading: Promise<T | null>,
  codes: readonly KubeErrorCode[],
): Promise<T | null> {
  try {
    return await reading;
  } catch (thrown) {
    if (thrown instanceof KubeError && codes.includes(thrown.code)) return null;
    throw thrown;
  }
}

/**
 * Resolves to the message for each change of a claim that Kubernetes rejects, by `changeKey`. Each change is tested with a dry
 * run. The cause may be the StorageClass, a quota, or a policy, and the operator may not be allowed to read those objects.
 */
export async function refusedClaimChanges(
  kube: KubeApi,
  cluster: QuorateCluster,
  claims: ReadonlyMap<string, Claim>,
  statefulSet: StatefulSet | null,
  journal?: Journal,
): Promise<ReadonlyMap<string, string>> {
  const { namespace = "" } = cluster.metadata;
  const spec = specForClaims(cluster, journal);
  const refused = new Map<string, string>();
  const changes = [...claims.values()].flatMap((each) => claimChanges(each, spec, statefulSet));
  for (const change of changes) {
    const ref = { namespace, name: change.name };
    try {
      const patched = await kube.mergePatch<Claim>(
        PERSISTENT_VOLUME_CLAIM,
        ref,
        claimPatch(change),
        { dryRun: true },
      );
      if (!showsChange(patched, change))
        refused.set(changeKey(change), "this Kubernetes cluster does not support the field");
    } catch (thrown) {
      // Any other error from Kubernetes, such as that of a webhook, is reported when the real change fails.
      if (!(thrown instanceof KubeError)) throw thrown;
      if (REFUSALS.has(thrown.code)) refused.set(changeKey(change), thrown.message);
    }
  }
  return refused;
}

/**
 * Whether the patched claim has the change. An API server silently drops fields that it does not know. That can happen to
 * `volumeAttributesClassName`, but every version knows the size.
 */
function showsChange({ spec }: Claim, change: ClaimChange): boolean {
  return (
    change.kind === "expandClaim" || spec?.volumeAttributesClassName === change.attributesClass
  );
}
