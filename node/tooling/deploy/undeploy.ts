/**
 * `npm run undeploy`: deletes what `npm run deploy` has created, which is a sample cluster, a shell to use it, and the operator.
 * It recognizes those objects by a label (`isCreatedByDeploy`). It erases no data, and leaves an operator that is in use.
 */
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { NAMESPACE } from "../install-manifest.ts";
import { Kubectl, type Target } from "./kubectl.ts";
import { eraseOnMinikube } from "./minikube.ts";
import {
  ALL_OPERATORS,
  SAMPLE_SELECTOR,
  SAMPLE,
  SHELL,
  isDefinition,
  isCreatedByDeploy,
  nameOf,
  operatorObjects,
} from "./objects.ts";
import { checkVersion } from "./prerequisites.ts";
import { Failure, say, toShellText } from "../programs.ts";

const DELETE = ["delete", "--ignore-not-found", "--timeout=5m"];

export function undeploy(target: Target): void {
  const kubectl = new Kubectl(target);
  say(
    `Removing from the context ${kubectl.name} (${kubectl.server}), namespace ${kubectl.namespace}.`,
  );
  checkVersion(kubectl);
  const installed = kubectl.find(operatorObjects().objects);
  const crdNames = installed.filter(isDefinition).map(({ metadata }) => metadata.name);
  // This list has at most one entry: the cluster with the name of the sample, which a user may also have created.
  const samples =
    crdNames.length === 0 ? [] : kubectl.get<QuorateCluster>([`quoratecluster/${SAMPLE}`]);
  const wouldEraseData = samples.some(
    (sample) => isCreatedByDeploy(sample) && sample.spec.storage.retention?.onDelete === "Delete",
  );
  if (wouldEraseData) {
    throw new Failure(
      `The cluster ${SAMPLE} has storage.retention.onDelete: Delete, so its data would be erased. Nothing was changed.\n` +
        `Set it to Retain, or run \`${toShellText(kubectl.command(["delete", "quoratecluster", SAMPLE]))}\` first.`,
    );
  }
  remove(kubectl, [...kubectl.get([`deployment/${SHELL}`]), ...samples].filter(isCreatedByDeploy));
  removeOperator(kubectl, installed, crdNames);
  // A cluster that a user has created under that name was not removed, and still uses its volumes.
  const isSampleGone = samples.every(isCreatedByDeploy);
  if (isSampleGone) tellAboutData(kubectl);
}

function removeOperator(
  kubectl: Kubectl,
  installed: readonly KubeObject[],
  crdNames: readonly string[],
): void {
  if (installed.length === 0) return say("The operator is not installed.");
  if (!installed.every(isCreatedByDeploy))
    return say("The operator stays, because it was installed in another way.");
  // Deleting a CRD would delete all resources of its kind, and break other installations of the operator. So the operator and its
  // CRDs stay as long as such resources or installations exist.
  const resources =
    crdNames.length === 0 ? [] : kubectl.get([crdNames.join(","), "--all-namespaces"]);
  const operators = kubectl.get(ALL_OPERATORS);
  const dependents = [
    ...resources,
    ...operators.filter((operator) => !isCreatedByDeploy(operator)),
  ];
  if (dependents.length > 0)
    return say(
      `The operator stays. To remove it, delete these and run the command again: ${dependents.map(nameOf).join(", ")}.`,
    );
  remove(kubectl, installed);
  say(`The namespace ${NAMESPACE} stays, with anything else that you have put there.`);
}

function remove(kubectl: Kubectl, objects: readonly KubeObject[]): void {
  process.stdout.write(kubectl.send(DELETE, objects));
}

function tellAboutData(kubectl: Kubectl): void {
  const claims = kubectl.get(["persistentvolumeclaims", SAMPLE_SELECTOR]);
  if (claims.length === 0) return;
  const names = claims.map(({ metadata }) => metadata.name).join(", ");
  const erase = kubectl.command(["delete", "persistentvolumeclaims,secrets", SAMPLE_SELECTOR]);
  say(
    `\nThe data stays on ${names}, and the next \`npm run deploy\` reuses it. To erase it:\n\n  ${toShellText(erase)}`,
  );
  const eraseOnNode = eraseOnMinikube(kubectl.context.cluster, claims);
  if (eraseOnNode !== null) say(`  ${toShellText(eraseOnNode)}`);
}
