/** Finds out which nodes can mount a volume, whether those nodes still exist, and which changes of volumes Kubernetes rejects. */
import type { QuorateCluster } from "../../api/gen/types.ts";
import { NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeErrorCode, type KubeObject } from "../../kube/api.ts";
import type { Claim, NodeSelector, NodeTerm, Pod, StatefulSet } from "../model/kube-types.ts";
import {
  type ClaimChange,
  changeKey,
  claimChanges,
  claimPatch,
  specForClaims,
} from "../model/volumes.ts";
import type { Journal } from "../model/journal.ts";

interface Volume extends KubeObject {
  readonly spec?: { readonly nodeAffinity?: { readonly required?: NodeSelector } };
}

const HOSTNAME_LABEL = "kubernetes.io/hostname";
/** The errors of a dry run which mean that Kubernetes rejects the change. */
const REFUSALS: ReadonlySet<KubeErrorCode> = new Set(["forbidden", "invalid", "notFound"]);

/**
 * Resolves to the names of the claims whose volumes are on nodes that no longer exist. Only the claims of pending pods are
 * checked. The result is empty if the operator may not read volumes or nodes.
 */
export async function strandedClaims(
  kube: KubeApi,
  pods: ReadonlyMap<string, Pod>,
  claims: ReadonlyMap<string, Claim>,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  for (const [name, claim] of claims) {
    const volume = claim.spec?.volumeName;
    // The claim of the pod kv-0 is named data-kv-0.
    const pod = pods.get(name.slice("data-".length));
    if (volume === undefined || pod?.status?.phase !== "Pending") continue;
    try {
      if (await isStranded(kube, volume)) found.add(name);
    } catch (thrown) {
      if (!(thrown instanceof KubeError) || thrown.code !== "forbidden") throw thrown;
    }
  }
  return found;
}

/**
 * Resolves to the terms that select the nodes that can mount the volume. The list is empty if every node can mount it. Resolves
 * to null if the volume is missing, or if the operator may not read it.
 */
export async function readVolumeNodeTerms(
  kube: KubeApi,
  volume: string,
): Promise<readonly NodeTerm[] | null> {
  try {
    const object = await kube.get<Volume>(PERSISTENT_VOLUME, { namespace: null, name: volume });
    return object === null ? null : (object.spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []);
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "forbidden") return null;
    throw thrown;
  }
}

/** Whether the volume's node affinity allows only certain hosts, and none of those hosts is a node any more. */
async function isStranded(kube: KubeApi, volume: string): Promise<boolean> {
  const terms = (await readVolumeNodeTerms(kube, volume)) ?? [];
  // A node needs to match only one of the terms, so every term must be limited to hosts that are gone.
  const hostRequirements = terms.map(({ matchExpressions }) =>
    matchExpressions?.find(({ key, operator }) => key === HOSTNAME_LABEL && operator === "In"),
  );
  if (hostRequirements.length === 0) return false;
  for (const requirement of hostRequirements) {
    if (requirement === undefined) return false;
    for (const value of requirement.values ?? []) {
      const labelSelector = `${HOSTNAME_LABEL}=${value}`;
      const { items } = await kube.list(NODE, { namespace: null, labelSelector });
      if (items.length > 0) return false;
    }
  }
  return true;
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
