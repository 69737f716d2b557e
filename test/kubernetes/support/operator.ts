/** Installs the operator under test with its chart. */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ROOT } from "../../support/scan.ts";
import { type Finished, run, tool, until } from "../../support/tools.ts";
import {
  LEASE,
  NAMESPACE as NAMESPACES,
  POD,
  QUORATE_CLUSTER,
} from "../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { isDefinition, operatorObjects } from "../../../node/tooling/deploy/objects.ts";
import { api, eventually } from "./api.ts";
import { IMAGE, type ImageName } from "./image.ts";
import { kubectl } from "./kubectl.ts";

export const OPERATOR_NAMESPACE = "quorate-system";
const RELEASE = "quorate-operator";

/** Installs or upgrades the release and waits for its Deployment. Does nothing if the release has the default values already. */
export async function installOperator(...values: string[]): Promise<void> {
  const chart = join(ROOT, "charts/quorate-operator");
  const { repository, tag } = IMAGE;
  await createNamespace(OPERATOR_NAMESPACE);
  const set = [`image.repository=${repository}`, `image.tag=${tag}`, ...values];
  const flags = ["--namespace", OPERATOR_NAMESPACE, "--wait", "--timeout=120s"];
  const words = ["upgrade", "--install", RELEASE, chart, ...flags];
  // Helm rejects an upgrade during another one, and two test files can run at the same time.
  const helmAlone = (args: readonly string[]): Promise<Finished> =>
    run(["flock", chart, tool("helm"), ...args], { timeoutMs: 300_000 });
  if (values.length === 0) {
    const { stdout } = await helmAlone(["status", RELEASE, "-n", OPERATOR_NAMESPACE, "-o", "json"]);
    const { info, config } = JSON.parse(stdout || "{}");
    const hasDefaults = isDeepStrictEqual(config, { image: { repository, tag } });
    if (hasDefaults && info.status === "deployed") return;
  }
  const { code, stderr } = await helmAlone([...words, ...set.map((value) => `--set=${value}`)]);
  if (code !== 0) throw new Error(`helm: ${stderr}\n${await operatorLogs()}`);
}

/** Installs or upgrades the release with the chart in the checkout `source`, and waits until the operator of `image` works. */
export async function runOperator(source: string, image: ImageName): Promise<void> {
  const chart = `${source}/charts/quorate-operator`;
  const flags = [`--namespace=${OPERATOR_NAMESPACE}`, "--create-namespace", "--wait"];
  const values = `--set=image.repository=${image.repository},image.tag=${image.tag}`;
  const { code, stderr } = await helm("upgrade", "--install", RELEASE, chart, values, ...flags);
  if (code !== 0) throw new Error(`helm: ${stderr}`);
  await operatorWorks(image);
}

/** Removes the operator and its definitions, however they were installed. */
export async function uninstallOperator(): Promise<void> {
  const { objects } = operatorObjects();
  if (await api.serves(QUORATE_CLUSTER)) {
    const kinds = objects.filter(isDefinition).map(({ metadata }) => metadata.name);
    const list = ["get", kinds.join(","), "--all-namespaces", "--output=name"];
    // The namespace of an earlier test may still be terminating, and the operator needs all definitions to remove finalizers.
    await until(
      "no Quorate resource is left",
      120_000,
      async () => (await kubectl(list)) === "",
      500,
    );
  }
  await helm("uninstall", RELEASE, "--namespace", OPERATOR_NAMESPACE, "--ignore-not-found");
  await kubectl(["delete", "--ignore-not-found", "--filename=-"], {
    apiVersion: "v1",
    kind: "List",
    items: objects,
  });
}

export async function helm(...args: string[]): Promise<Finished> {
  return await run([tool("helm"), ...args], { timeoutMs: 300_000 });
}

/** Creates the namespace with Pod Security `restricted`, if it is missing. Waits if one with this name is still being deleted. */
export async function createNamespace(name: string): Promise<void> {
  const isSettled = (found: KubeObject | null): boolean =>
    found?.metadata.deletionTimestamp === undefined;
  const ref = { namespace: null, name };
  await eventually(`the namespace ${name} is gone`, NAMESPACES, ref, isSettled, 120_000);
  await api.apply(NAMESPACES, {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name, labels: { "pod-security.kubernetes.io/enforce": "restricted" } },
  } as KubeObject);
}

export async function operatorPods(): Promise<readonly KubeObject[]> {
  const labelSelector = `app.kubernetes.io/instance=${RELEASE}`;
  return (await api.list(POD, { namespace: OPERATOR_NAMESPACE, labelSelector })).items;
}

/** Waits until an operator with this image is the leader. */
export async function operatorWorks({ name: image }: ImageName): Promise<void> {
  type Pod = KubeObject & { spec?: { containers: readonly { image: string }[] } };
  type Lease = KubeObject & { spec?: { holderIdentity?: string } };
  const pods = (await operatorPods()).filter((pod: Pod) =>
    pod.spec?.containers.some((container) => container.image === image),
  );
  const names = pods.map(({ metadata }) => metadata.name);
  await eventually<Lease>(
    `an operator of ${image} has the lease`,
    LEASE,
    { namespace: OPERATOR_NAMESPACE, name: RELEASE },
    (lease) => names.includes((lease?.spec?.holderIdentity ?? "").replace(/_.*$/, "")),
    60_000,
  );
}

/** The last lines of each operator's log, for error messages. */
export async function operatorLogs(): Promise<string> {
  const texts = await Promise.all(
    (await operatorPods()).map(async ({ metadata: { name } }) => {
      const ref = { namespace: OPERATOR_NAMESPACE, name };
      let text = `== ${name}\n`;
      for await (const chunk of api.logs(ref, { tailLines: 60 }, AbortSignal.timeout(10_000)))
        text += Buffer.from(chunk).toString();
      return text;
    }),
  );
  return texts.join("\n");
}
