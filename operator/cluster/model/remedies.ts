/**
 * Lists all advice that a cluster's status and events give to users. Messages take their advice from here, and
 * test/model/operator/remedies.test.ts follows each entry from its problem to a healthy cluster.
 */
import { CONTAINER } from "./names.ts";

export const REMEDIES = {
  raiseMemory: (): string => `raise the memory of the container ${CONTAINER} in spec.podTemplate`,
  raiseHeap: (): string =>
    `set a larger heap with the variable NODE_OPTIONS=--max-old-space-size=MIB of the container ${CONTAINER} in spec.podTemplate, and keep its memory limit at twice that or more`,
  shrinkKeys: (): string => "delete keys and compact",
  deleteKeys: (): string => "delete keys; the operator then compacts, and repeats the repair",
  removeOtherFiles: (): string => "remove other files from the volume",
  deletePrefixKeys: (): string => "delete keys with that prefix",
  raiseReachedLimit: (): string => "raise its size in spec.server.prefixLimits",
  bringBackMembers: (): string =>
    "bring back the members that the Degraded condition names, and keep their volumes",
  renewCertificate: (secret: string): string => `renew the certificate in the Secret ${secret}`,
  resume: (): string => "set spec.paused to false",
  uncordonNode: (): string => "uncordon the node",
  raiseVolumeSize: (): string => "raise spec.storage.size",
  raiseQuota: (): string => "raise spec.server.quotaBackend",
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
  removeFinalizer: (): string => "remove this finalizer if its owner does not",
  createAgain: (): string => "Delete the cluster and create it again",
  createFromAnotherSource: (): string =>
    "Delete the cluster, and create it again with another source",
  createWithoutClaims: (): string =>
    "Delete this cluster and its volume claims, and create it again",
  createFromVolumeSnapshot: (): string => "create a cluster that specifies it in spec.bootstrap",
  restoreIntoNewCluster: (): string => "restore a backup into a new cluster",
  restoreBackup: (): string => "restore a backup with a QuorateTask",
  deleteForeignClaims: (): string => "delete the claims that you do not need, and their pods",
  deleteRetainedClaim: (): string => "delete the claim and its pod if you do not need them",
  deleteForeignObject: (): string => "delete or rename it",
  restoreJournal: (): string => "restore the ConfigMap",
  deleteJournal: (): string => "delete it",
  removeStranger: (): string => "Remove it with quorate ctl member remove if you do not need it",
  createReplaceTask: (): string => "create a replaceMember QuorateTask",
  replaceWrongMembers: (): string =>
    "replace the wrong members with QuorateTasks while a correct member leads, since replacements copy the leader's data",
  addMembers: (): string => "add members first",
  renameTask: (): string => "To run it, create a task with another name",
  allowRepeat: (annotation: string): string =>
    `delete it and create it from a manifest with the annotation ${annotation}: "true"`,
  addPassword: (): string => "add it; authentication settings do not change until you do",
  correctSpec: (): string => "Correct or revert the spec",
  retryRollout: (annotation: string): string =>
    `retry by changing the value of the annotation ${annotation}`,
  goToVersion: (minor: string): string => `go to ${minor} first`,
  allowDowngrade: (): string => "first create a downgrade QuorateTask for that version",
  convertStores: (format: string): string =>
    `set store-format to "${format}" in spec.server.extraArgs`,
  removeFormatFlag: (): string => "remove it from spec.server.extraArgs",
  setVersion: (): string => "set spec.version to it",
  useLayout: (layouts: string): string => `use ${layouts}`,
  correctTimeZone: (): string => "correct the name; no update window opens until you do",
  raisePrefixLimit: (): string =>
    'use a size such as "100Mi"; the prefix has no limit until you do',
  restartPods: (): string => "delete the pods one at a time",
  refusePlaintext: (url: string): string =>
    `move them to ${url}, then remove unsafe.acceptPlaintext`,
  useOwnCa: (): string => "Use a CA of your own for spec.tls.peer.issuer",
  nameCaSecret: (side: string): string =>
    `store the CA certificate in a Secret as ca.crt, and reference that Secret in spec.tls.${side}.issuer.certManager.caSecretRef`,
  removeRefusal: (): string => "Fix the cause",
  setSizeBack: (): string => "set storage.size back",
  setPossibleSize: (): string => "Set storage.size to a size that it can provide",
  replaceForSize: (cluster: string): string =>
    `Move the members to new volumes of that size: kubectl quorate move-volumes ${cluster}`,
  moveVolumes: (cluster: string): string => `kubectl quorate move-volumes ${cluster}`,
  makeDataFit: (): string =>
    "choose a larger size, or delete keys and defragment; then run the task again",
  deleteClaimBeforeMove: (): string =>
    "delete that claim if you do not need it, and run the task again",
  setAttributesClass: (): string => "Set storage.volumeAttributesClassName to another class",
  restartForVolumes: (): string =>
    "If the driver cannot change a volume in use, delete the pods one at a time",
  followAnother: (): string => "specify another cluster",
  createFollowed: (): string => "create it",
  addSecretKeys: (): string => "add it",
  correctFollow: (): string => "Correct spec.follow; the operator retries every few minutes",
  demote: (): string => "let it follow the other one: kubectl quorate demote",
  growToThree: (): string => "set spec.replicas to 3",
  replaceEach: (): string => "replace each of them with kubectl quorate replace",
  recoverQuorum: (survivor: string): string =>
    `create a recoverQuorum QuorateTask with survivor ${survivor} and acknowledgeDataLoss`,
  recoverCommand: (cluster: string, namespace: string, survivor: string): string =>
    `kubectl quorate recover ${cluster} -n ${namespace} --survivor ${survivor} --acknowledge-data-loss`,
  recoverWithAnother: (): string => "Recover with another survivor",
  beginEmpty: (journal: string): string => `delete the ConfigMap ${journal} to begin without data`,
  acceptChange: (): string => "Change the spec to match the object",
  exemptObject: (): string => "exempt the object",
  installGatewayApi: (): string => "install Gateway API 1.5 or newer, which provides TLSRoute v1",
  addHostName: (): string => "add a DNS name to hostNames",
} as const;
