/**
 * Implements `npm run deploy`, which builds the image, installs the operator, and creates the sample: a small cluster to try out.
 * It also creates the shell, a Deployment in whose pod `quorate ctl` is connected to the sample.
 *
 * The command labels what it creates, and changes only objects with that label (`isCreatedByDeploy`). If Quorate was installed in
 * another way, the command only provides the image and prints how to upgrade.
 */
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { chooseDelivery } from "./delivery.ts";
import { buildImage, findBuilder, imageIn } from "../build/image.ts";
import { NAMESPACE } from "../install-manifest.ts";
import { Kubectl, type Target } from "./kubectl.ts";
import {
  ALL_OPERATORS,
  SAMPLE_SELECTOR,
  OPERATOR,
  SAMPLE,
  SHELL,
  isDefinition,
  isCreatedByDeploy,
  nameOf,
  operatorObjects,
  sampleCluster,
  shellDeployment,
} from "./objects.ts";
import { checkVersion, chooseStorage, platformFlags } from "./prerequisites.ts";
import { type Command, Failure, capture, say, runVisibly, toShellText } from "../programs.ts";
import { type Deployment, Progress, isReady, isRolledOut } from "./progress.ts";
import { buildTag } from "../build/tag.ts";
import { describeOperatorUpgrades, offerMemberUpgrades } from "./upgrade.ts";

export interface DeployOptions extends Target {
  readonly registry?: string;
  readonly builder?: string;
  readonly "storage-class"?: string;
}

/** What earlier runs have created. */
interface Existing {
  readonly operator: Deployment | undefined;
  readonly sample: QuorateCluster | undefined;
}

export async function deploy(options: DeployOptions): Promise<void> {
  const kubectl = new Kubectl(options);
  say(
    `Deploying to the context ${kubectl.name} (${kubectl.server}), namespace ${kubectl.namespace}.`,
  );
  const delivery = chooseDelivery(kubectl, options.registry);
  checkVersion(kubectl);
  const platform = platformFlags(kubectl);
  const image = imageIn(delivery.repository, buildTag(platform));
  const provideImage = (): void => {
    const builder = findBuilder(options.builder);
    say(`\nBuilding ${image.name} with ${builder}. The first build takes a few minutes.`);
    buildImage(builder, image.name, platform);
    delivery.deliver(builder, image.name);
  };
  const operators = kubectl.get<Deployment>(ALL_OPERATORS);
  if (operators.length > 0 && !operators.some(isCreatedByDeploy)) {
    provideImage();
    for (const text of describeOperatorUpgrades(kubectl, operators, image)) say(text);
    offerMemberUpgrades(kubectl, image);
    throw new Failure(
      "The image is ready, but nothing is upgraded yet: Quorate was installed here in another way. Follow the steps above.",
    );
  }
  const { namespace: operatorNamespace, objects } = operatorObjects(image);
  const shell = shellDeployment(kubectl.namespace, image.name);
  const existing = findExisting(kubectl, objects, shell);
  // The fields of `spec.storage` for a new sample; null if the sample exists already.
  const newStorage =
    existing.sample === undefined ? chooseStorage(kubectl, options["storage-class"]) : null;
  const hasData = kubectl.get(["persistentvolumeclaims", SAMPLE_SELECTOR]).length > 0;
  const progress = new Progress(kubectl, image.name, delivery.advice);

  if (needsInstallation(existing, image.name)) {
    provideImage();
    say(`\nInstalling the operator in the namespace ${NAMESPACE}.`);
    createMissing(kubectl, operatorNamespace);
    kubectl.send(["apply", "--server-side"], objects);
    await progress.deployment(OPERATOR, NAMESPACE);
  }

  if (newStorage === null) say(`\nThe cluster ${SAMPLE} already exists, and was not changed.`);
  else {
    say(
      `\nCreating the cluster ${SAMPLE}${hasData ? ", which continues with the data on its kept volumes" : ""}.`,
    );
    createMissing(kubectl, [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: kubectl.namespace } },
    ]);
    kubectl.send(["create"], [sampleCluster(kubectl.namespace, newStorage)]);
  }
  try {
    await progress.sample();
    kubectl.send(["apply", "--server-side"], [shell]);
    await progress.deployment(SHELL, kubectl.namespace);
    const isNew = !hasData;
    const hasAuth = existing.sample?.spec.auth !== undefined;
    printUsage(kubectl, isNew, hasAuth);
  } finally {
    // The operator has been upgraded even if the sample is not ready, so the members' upgrade is offered in any case.
    offerMemberUpgrades(kubectl, image);
  }
}

/** Returns what earlier runs have created. Throws if an object that this command would write was made in another way. */
function findExisting(
  kubectl: Kubectl,
  objects: readonly KubeObject[],
  shell: KubeObject,
): Existing {
  const installed = kubectl.find(objects);
  const foreignInstalled = installed.find((object) => !isCreatedByDeploy(object));
  if (foreignInstalled !== undefined) {
    throw new Failure(
      `Quorate is or was installed here in another way: there is the ${nameOf(foreignInstalled)}. Nothing was changed.\n` +
        'Continue with "Install by hand" or "Create a cluster" in docs/kubernetes.md.',
    );
  }
  // Without the CustomResourceDefinitions, there is no sample, and asking for it would fail.
  const [sample] = installed.some(isDefinition)
    ? kubectl.get<QuorateCluster>([`quoratecluster/${SAMPLE}`])
    : [];
  const foreignSampleOrShell = [sample, ...kubectl.find([shell])].find(
    (object) => object !== undefined && !isCreatedByDeploy(object),
  );
  if (foreignSampleOrShell !== undefined)
    throw new Failure(
      `The ${nameOf(foreignSampleOrShell)} was not created by this command. Nothing was changed. Choose another --namespace.`,
    );
  return {
    operator: installed.find((object): object is Deployment => object.kind === "Deployment"),
    sample,
  };
}

/**
 * Whether the image must be built and the operator installed. If the operator exists already, this also prints the reason. The
 * same tag means the same sources, so a working installation is not built again.
 */
function needsInstallation({ operator, sample }: Existing, image: string): boolean {
  if (operator === undefined) return true;
  const running = operator.spec.template.spec.containers[0]?.image;
  if (running !== image)
    say(`The operator changes from ${running} to ${image}. Existing clusters keep their image.`);
  else if (!isRolledOut(operator) || (sample !== undefined && !isReady(sample)))
    say(`An earlier run is not ready, so ${image} is built and replaced.`);
  else {
    say(`The operator already runs ${image}, so the image is not rebuilt.`);
    return false;
  }
  return true;
}

function createMissing(kubectl: Kubectl, objects: readonly KubeObject[]): void {
  if (kubectl.find(objects).length === 0) kubectl.send(["create"], objects);
}

/** Prints how to use the cluster. It runs the example put only on a new cluster, since an existing one may be in use. */
function printUsage(kubectl: Kubectl, isNew: boolean, hasAuth: boolean): void {
  const targetFlags = [`--context=${kubectl.name}`, `--namespace=${kubectl.namespace}`];
  // With authentication, the shell pod's certificate belongs to no user. The plugin is used instead, since it logs in as root.
  const ctl = (...words: string[]): Command =>
    hasAuth
      ? ["node/bin/kubectl-quorate.js", "ctl", SAMPLE, ...targetFlags, "--", ...words]
      : kubectl.command(["exec", `deployment/${SHELL}`, "--", "quorate", "ctl", ...words]);
  const [put, get] = [ctl("put", "greeting", "hello"), ctl("get", "greeting")];
  const advice = `See \`${toShellText(kubectl.command(["describe", `quoratecluster/${SAMPLE}`]))}\`.`;
  // `runVisibly` prints the command and runs it. If the command fails, the error includes `advice`.
  if (isNew) for (const command of [put, get]) runVisibly(command, advice);
  const next =
    !isNew && !hasAuth && isDenied(get)
      ? 'Authentication is enabled in its data, so set `spec.auth` again. See "Users and roles" in docs/kubernetes.md.'
      : `Try it:\n\n  ${toShellText(put)}\n  ${toShellText(get)}`;
  say(`\nThe cluster ${SAMPLE} is ready. ${next}\n`);
  say(
    `To remove it and keep its data: ${toShellText(["npm", "run", "undeploy", "--", ...targetFlags])}`,
  );
}

function isDenied(command: Command): boolean {
  try {
    capture(command);
    return false;
  } catch (error) {
    return (error as Failure).message.includes("permission denied");
  }
}
