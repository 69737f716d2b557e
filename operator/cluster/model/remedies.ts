/**
 * Lists all advice that a cluster's status and events give to users. Messages take their advice from here, and
 * test/model/operator/remedies.test.ts follows each entry from its problem to a healthy cluster.
 *
 * An entry is a part of a message, which first describes the problem. So words such as "it" and "that member" refer to that
 * description, and an entry has a capital letter only if it begins a sentence there.
 */
import { shellWord } from "../../../src/base/shell-word.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import { CONTAINER } from "./names.ts";

/** Adds the cluster's namespace to a kubectl command. Without it, a copied command could act on another cluster of that name. */
export function inNamespace(
  { observed }: { readonly observed: { readonly cluster: QuorateCluster } },
  command: string,
): string {
  return `${command} -n ${observed.cluster.metadata.namespace ?? ""}`;
}

export const REMEDIES = {
  raiseMemory: (): string => `raise the memory of the container ${CONTAINER} in spec.podTemplate`,
  raiseHeap: (): string =>
    `enlarge the heap (in spec.podTemplate, set NODE_OPTIONS=--max-old-space-size=MIB for the container ${CONTAINER}, with a memory limit of at least twice the heap)`,
  shrinkKeys: (): string => "delete keys and compact",
  deleteKeys: (): string =>
    "delete keys. The operator then compacts the database, and repeats the repair",
  discardHistory: (cluster: string): string =>
    `let the operator discard the history, now and whenever the quota is reached: kubectl patch qc ${cluster} --type=merge -p '{"spec":{"unsafe":{"compactBeyondRetention":true}}}'`,
  removeOtherFiles: (): string => "remove other files from the volume",
  deletePrefixKeys: (): string => "delete keys with that prefix",
  raiseReachedLimit: (): string => "raise the limit in spec.server.prefixLimits",
  bringBackMembers: (): string =>
    "bring back the members that the Degraded condition names, and keep their volumes",
  renewCertificate: (secret: string): string => `renew the certificate in the Secret ${secret}`,
  resume: (): string => "set spec.paused to false",
  uncordonNode: (): string => "uncordon the node",
  reopenNode: (): string => "uncordon it or remove its taint, and run the task again",
  raiseVolumeSize: (): string => "raise spec.storage.size",
  raiseQuota: (): string => "raise spec.server.quotaBackend",
  awaitQuota: (): string => "wait until the members have the larger quota",
  repairAutomatically: (): string => "set spec.repair.mode to Automatic",
  createStorageClass: (name: string): string => `create the StorageClass ${name}`,
  createDefaultClass: (): string => "make a StorageClass the default",
  applyWithAnotherClass: (): string =>
    "delete the cluster and apply it again with a spec.storage.storageClassName that exists",
  taintNode: (node: string): string =>
    `kubectl taint node ${node} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`,
  deleteNode: (node: string): string => `kubectl delete node ${node}`,
  forcePodDeletion: (pod: string): string => `kubectl delete pod ${pod} --force`,
  replaceMember: (cluster: string, member: string): string =>
    `kubectl quorate replace ${cluster} ${member}`,
  addNodeForVolume: (): string => "bring back or add a node that can mount it",
  freeNode: (claim: string, pod: string): string => `kubectl delete pvc/${claim} pod/${pod}`,
  removeFinalizer: (): string => "remove this finalizer if its owner does not",
  createAgain: (): string => "Delete the cluster and create it again",
  chooseAnotherSource: (): string => "Specify another source in spec.bootstrap",
  correctSearch: (): string =>
    "The operator keeps trying. You can also name a source in spec.bootstrap.restoreFrom instead",
  startFrom: (cluster: string, namespace: string, patch: string): string =>
    `kubectl patch quoratecluster ${cluster} -n ${namespace} --type=merge -p '${patch}'`,
  restoreState: (cluster: string, namespace: string, flags: string): string =>
    `kubectl quorate restore ${cluster} -n ${namespace} ${flags} --acknowledge-data-loss`,
  dismiss: (cluster: string, namespace: string, annotation: string): string =>
    `kubectl annotate quoratecluster ${cluster} -n ${namespace} --overwrite ${annotation}`,
  releaseHold: (cluster: string, namespace: string, annotation: string): string =>
    REMEDIES.dismiss(cluster, namespace, annotation),
  deleteSetAside: (pod: string, namespace: string, path: string): string =>
    `kubectl exec ${pod} -n ${namespace} -c ${CONTAINER} -- rm -rf ${shellWord(path)}`,
  clearSetAside: (): string =>
    "Delete that data with the command in status.setAside if you do not need it, and run the task again",
  createWithoutClaims: (): string =>
    "Delete this cluster and its volume claims, and create it again",
  createFromVolumeSnapshot: (): string => "create a cluster that specifies it in spec.bootstrap",
  restoreIntoNewCluster: (): string => "restore a backup into a new cluster",
  restoreNewestState: (where: string, command: string): string =>
    `restore the newest state, which is in ${where}: ${command}`,
  restoreBackup: (): string => "restore a backup with a QuorateTask",
  deleteForeignClaims: (): string => "delete the claims that you do not need, and their pods",
  deleteRetainedClaim: (): string => "delete the claim and its pod if you do not need the data",
  deleteForeignObject: (): string => "delete or rename it",
  restoreJournal: (): string => "restore the ConfigMap",
  deleteJournal: (): string => "delete it so that the operator rebuilds the journal",
  removeStranger: (): string =>
    "If you do not need that member, remove it with quorate ctl member remove",
  createReplaceTask: (): string => "create a replaceMember QuorateTask",
  replaceWrongMembers: (): string => "replace the members that have wrong data",
  addMembers: (): string => "add members first",
  renameTask: (): string => "To run the task, create it with another name",
  allowRepeat: (annotation: string): string =>
    `delete it and create it from a manifest with the annotation ${annotation}: "true"`,
  addPassword: (): string => "add that key",
  createRootSecret: (): string => 'create it with the key "password"',
  separatePeerCa: (): string =>
    "Remove spec.tls.peer.issuer, or give it a CA that signs nothing else",
  useNewestLayout: (layout: string): string =>
    `set spec.layoutRevision to ${layout}, which restarts the members one at a time`,
  removeOwnRevocations: (): string => "remove client-crl-file from the spec",
  startOverRevocations: (): string =>
    "replace the CA with the annotation quorate.io/rotate-authority, and delete that Secret afterward",
  narrowTrustedCa: (): string =>
    "name a Secret in trustedCAs whose ca.crt has only the CA that signs for your clients",
  skipOverlap: (cluster: string, annotation: string): string =>
    `kubectl annotate qc ${cluster} --overwrite ${annotation}="$(date +%s)"`,
  supplyTrustedCa: (): string => "put a private CA into its key ca.crt",
  correctSpec: (): string => "Correct or revert the spec",
  retryRollout: (annotation: string): string =>
    `retry by changing the value of the annotation ${annotation}`,
  goToVersion: (minor: string): string => `go to ${minor} first`,
  useSupportedVersion: (oldest: string): string => `specify ${oldest} or later`,
  useEarlierOperator: (oldest: string): string =>
    `install the operator of ${oldest}, and upgrade the members to ${oldest} first`,
  allowDowngrade: (): string => "first create a downgrade QuorateTask for that version",
  setVersion: (): string => "set spec.version to that version",
  useLayout: (layouts: string): string => `use ${layouts}`,
  correctTimeZone: (): string => "correct the name. Until then, no update window opens",
  raisePrefixLimit: (): string => 'use a size such as "100Mi". Until then, the prefix has no limit',
  restartPods: (): string => "delete the pods one at a time",
  refusePlaintext: (url: string): string =>
    `move these clients to ${url}, then remove unsafe.acceptPlaintext`,
  useOwnCa: (): string => "Use a CA of your own for spec.tls.peer.issuer",
  nameCaSecret: (side: string): string =>
    `store the CA certificate in a Secret as ca.crt, and reference that Secret in spec.tls.${side}.issuer.certManager.caSecretRef`,
  removeRefusal: (): string => "Fix the cause",
  setSizeBack: (): string => "set storage.size back",
  setPossibleSize: (): string => "Set storage.size to a size that it can provide",
  replaceForSize: (cluster: string): string =>
    `Move the members to new volumes of that size: kubectl quorate move-volumes ${cluster}`,
  moveVolumes: (cluster: string): string => `kubectl quorate move-volumes ${cluster}`,
  cancelTask: (cluster: string, task: string): string =>
    `kubectl quorate cancel ${cluster} ${task}`,
  makeDataFit: (): string =>
    "choose a larger size, or delete keys and defragment; then run the task again",
  makeRoomForMove: (): string =>
    "Add a node, or set spec.scheduling.hosts to Preferred and wait until the members have restarted; then run the task again",
  chooseWiderClass: (): string =>
    "Set storage.storageClassName to a class that more nodes have, and run the task again",
  allowLessSpread: (cluster: string): string =>
    `kubectl quorate move-volumes ${cluster} --allow-less-spread`,
  deleteClaimBeforeMove: (): string =>
    "delete that claim if you do not need it, and run the task again",
  setAttributesClass: (): string => "Set storage.volumeAttributesClassName to another class",
  restartForVolumes: (): string =>
    "If the driver cannot change a volume in use, delete the pods one at a time",
  followAnother: (): string => "specify another cluster",
  createFollowed: (): string => "create it",
  addSecretKeys: (): string => "add the missing keys to the Secret",
  correctFollow: (): string => "Correct spec.follow; the operator retries every few minutes",
  useOperatorImage: (): string =>
    "let the Jobs run the operator's image, or another one of release 0.5.0 or later",
  demote: (cluster: string): string =>
    `make it follow the other cluster: kubectl quorate demote ${cluster}`,
  growToThree: (): string => "set spec.replicas to 3",
  replaceEach: (cluster: string): string =>
    `replace each of these members: kubectl quorate replace ${cluster} MEMBER`,
  recoverQuorum: (survivor: string): string =>
    `create a recoverQuorum QuorateTask with survivor ${survivor} and acknowledgeDataLoss`,
  recoverCommand: (cluster: string, namespace: string, survivor: string): string =>
    `kubectl quorate recover ${cluster} -n ${namespace} --survivor ${survivor} --acknowledge-data-loss`,
  recoverWithAnother: (): string => "Recover with another survivor",
  beginEmpty: (journal: string): string => `delete the ConfigMap ${journal} to begin without data`,
  acceptChange: (): string => "Change the spec to match the object",
  exemptObject: (): string => "exempt the object from that webhook or controller",
  installGatewayApi: (): string => "install Gateway API 1.5 or newer, which provides TLSRoute v1",
  addHostName: (): string => "add a DNS name to hostNames",
} as const;
