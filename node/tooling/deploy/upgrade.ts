/**
 * Prints the commands that upgrade what `npm run deploy` leaves alone: the members, and an operator that was installed in another
 * way.
 */
import { join } from "node:path";
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import { isUnsupported, OLDEST_SUPPORTED } from "../../../src/base/releases.ts";
import { REMEDIES } from "../../../operator/cluster/model/remedies.ts";
import { majorMinorOf, skipsMinor } from "../../../operator/cluster/plan/rollout/version-skew.ts";
import { repositoryOf } from "../../../operator/runtime/config.ts";
import type { Image } from "../build/image.ts";
import { CHART_PATH, DEFAULT_IMAGE, INSTALL_PATH, NAMESPACE } from "../install-manifest.ts";
import type { Kubectl } from "./kubectl.ts";
import { MANAGED_BY, OPERATOR, nameOf } from "./objects.ts";
import { ROOT, say, toShellText } from "../programs.ts";
import type { Deployment } from "./progress.ts";

/** The keys of the labels and annotations with which Flux and Argo CD track their objects. */
const GITOPS_KEY = /\.toolkit\.fluxcd\.io\/|^argocd\.argoproj\.io\//;

type CommandBuilder = Pick<Kubectl, "name" | "command">;

/**
 * Returns the upgrade instructions for each operator. The oldest operator comes first, because it owns the CRDs that
 * the others need.
 */
export function describeOperatorUpgrades(
  kubectl: CommandBuilder,
  operators: readonly Deployment[],
  image: Image,
): string[] {
  const created = ({ metadata }: Deployment): string => metadata.creationTimestamp ?? "";
  // Completes the sentence "Give ..." in both messages below, where "it" is the tool that manages the operator.
  const whatToGive = `it the chart or manifest of this checkout, and the image ${image.name}.`;
  return operators
    .toSorted((a, b) => created(a).localeCompare(created(b)))
    .map((operator) => {
      const commands = operatorCommands(kubectl, operator, image);
      if (commands === null)
        return `\nAnother tool manages the ${nameOf(operator)}. Give ${whatToGive}`;
      const purpose = `To upgrade the ${nameOf(operator)}, which restarts no member:`;
      // The warning is needed because GitOps cannot always be detected: Argo CD can also track objects by a label that any other
      // tool may set.
      return `${formatCommands(purpose, commands)}\n\nIf a GitOps tool manages the operator, do not run this. Give ${whatToGive}`;
    });
}

/**
 * Returns the commands that upgrade an operator that was installed with helm or from the install manifest. Returns null if
 * another tool manages the operator.
 */
function operatorCommands(
  kubectl: CommandBuilder,
  { metadata }: Deployment,
  image: Image,
): string[] | null {
  const { name, namespace, annotations = {}, labels = {} } = metadata;
  if (Object.keys({ ...annotations, ...labels }).some((key) => GITOPS_KEY.test(key))) return null;
  const release = annotations["meta.helm.sh/release-name"];
  if (release !== undefined) {
    const where = [`--kube-context=${kubectl.name}`, `--namespace=${namespace}`];
    // The digest is cleared, because it would take precedence over the tag. --reset-then-reuse-values is used because
    // --reuse-values would leave out the defaults of the new chart.
    const values = `--set-string=image.repository=${image.repository},image.tag=${image.tag},image.digest=`;
    const flags = [...where, "--reset-then-reuse-values", values, "--wait"];
    return [toShellText(["helm", "upgrade", release, join(ROOT, CHART_PATH), ...flags])];
  }
  // An operator from the install manifest has this name and namespace, and no label that names a managing tool.
  if (name !== OPERATOR || namespace !== NAMESPACE || MANAGED_BY in labels) return null;
  // The pattern also replaces the rest of the line, which has the pull policy for the default image.
  const edit = toShellText([
    "sed",
    `s|${DEFAULT_IMAGE}.*|${image.name}|`,
    join(ROOT, INSTALL_PATH),
  ]);
  // --force-conflicts is needed if the user has run `kubectl set image`, which gives the image to another field manager.
  const apply = ["apply", "--server-side", "--force-conflicts", "--filename=-"];
  return [
    `${edit} | ${toShellText(kubectl.command(apply, NAMESPACE))}`,
    toShellText(kubectl.command(["rollout", "status", `deployment/${OPERATOR}`], NAMESPACE)),
  ];
}

export function offerMemberUpgrades(kubectl: Kubectl, image: Image): void {
  const clusters = kubectl.get<QuorateCluster>(["quorateclusters", "--all-namespaces"]);
  for (const text of describeMemberUpgrades(kubectl, clusters, image)) say(text);
}

/**
 * Returns the upgrade instructions for the members. The operator would not upgrade members that are too old, so their cluster
 * gets an explanation instead of a command.
 */
export function describeMemberUpgrades(
  kubectl: CommandBuilder,
  clusters: readonly QuorateCluster[],
  { name: newImage, repository, tag }: Image,
): string[] {
  const commands: string[] = [];
  const explanations: string[] = [];
  for (const { metadata, status } of clusters) {
    if (status?.image === undefined || status.image === newImage) continue;
    // Without a running member, the status has no version, so the image's tag is used.
    const version = status.version ?? status.image.slice(repositoryOf(status.image).length + 1);
    if (isUnsupported(version) || skipsMinor(version, tag)) {
      const [major, minor] = majorMinorOf(version);
      const step = isUnsupported(version)
        ? `This operator does not repair or upgrade it: ${REMEDIES.useEarlierOperator(OLDEST_SUPPORTED)}`
        : `Its members cannot skip a minor version, so upgrade them to ${major}.${minor + 1} first`;
      explanations.push(
        `\nThe cluster ${metadata.namespace}/${metadata.name} runs ${version}, and keeps running. ${step} (see docs/upgrade.md).`,
      );
      continue;
    }
    const imageChanges = {
      ...(repositoryOf(status.image) === repository ? {} : { repository }),
      // The digest is removed, because it would take precedence over the tag.
      ...(status.image.includes("@") ? { digest: null } : {}),
    };
    const image = Object.keys(imageChanges).length === 0 ? undefined : imageChanges;
    const patch = `--patch=${JSON.stringify({ spec: { version: tag, image } })}`;
    const words = ["patch", "qc", metadata.name, "--type=merge", patch];
    commands.push(toShellText(kubectl.command(words, metadata.namespace)));
  }
  const purpose =
    "These clusters run another build. To upgrade their members, one at a time (see docs/upgrade.md):";
  return commands.length === 0
    ? explanations
    : [formatCommands(purpose, commands), ...explanations];
}

function formatCommands(purpose: string, commands: readonly string[]): string {
  return `\n${purpose}\n\n${commands.map((command) => `  ${command}`).join("\n")}`;
}
