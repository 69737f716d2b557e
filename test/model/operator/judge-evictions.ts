/** operator-14: what an eviction would cost, by the real member list and by what Kubernetes knows about the pods. */
import { quorumOf } from "../../../operator/cluster/model/cluster-view.ts";
import { type Pod, isReady, isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { isAt } from "./spoken.ts";
import { NAMESPACE, type World } from "./world.ts";

/** The running pods that a drain could evict now. None while Kubernetes is about to count, since no operator can shorten that. */
export function evictablePods({ api: { store, disruptions } }: World): string[] {
  if (!disruptions.isIdle) return [];
  return (store.all(POD) as Pod[])
    .filter((pod) => pod.status?.phase === "Running" && !isTerminating(pod))
    .filter((pod) => disruptions.allows(pod))
    .map(({ metadata }) => metadata.name);
}

/** Null if the cluster can afford it. A single member may be drained as long as its volume stays. */
export function harmOfEviction(world: World, name: string): string | null {
  const voters = world.lineageOf(name)?.seats.filter(({ learner }) => !learner) ?? [];
  const isVoter = (pod: string): boolean => voters.some(({ url }) => isAt(url, pod));
  if (!isVoter(name)) return null;
  const { store } = world.api;
  const claim = store.get(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name: `data-${name}` });
  if (claim !== null && isTerminating(claim)) return `the eviction of ${name} takes its volume`;
  const left = (store.all(POD) as Pod[])
    .filter((pod) => isReady(pod) && !isTerminating(pod))
    .filter(({ metadata }) => metadata.name !== name && isVoter(metadata.name));
  return voters.length > 1 && left.length < quorumOf(voters.length)
    ? `the eviction of ${name} leaves ${left.length} of ${voters.length} voters`
    : null;
}
