/** The certificates of a cluster under test, in its Secrets and in TLS handshakes. */
import { X509Certificate } from "node:crypto";
import { POD, SECRET } from "../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { until } from "../../support/tools.ts";
import { api, eventually } from "./api.ts";
import type { ClusterUnderTest } from "./cluster.ts";
import type { Toolbox } from "./toolbox.ts";

const PORTS = { server: 2379, peer: 2380 } as const;
export type Side = keyof typeof PORTS;

export type Texts = Readonly<Record<string, string>>;
interface SecretObject extends KubeObject {
  readonly data?: Texts;
}

/** Decoded contents of a Secret in the cluster's namespace. */
export async function textsOf({ namespace }: ClusterUnderTest, name: string): Promise<Texts> {
  const secret = await api.get<SecretObject>(SECRET, { namespace, name });
  const entries = Object.entries(secret?.data ?? {});
  return Object.fromEntries(
    entries.map(([key, encoded]) => [key, Buffer.from(encoded, "base64").toString()]),
  );
}

/** Creates or replaces a Secret in the cluster's namespace. */
export async function putSecret(
  { namespace }: ClusterUnderTest,
  name: string,
  texts: Texts,
): Promise<void> {
  const data = Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
  const metadata = { name, namespace };
  await api.apply(SECRET, { apiVersion: "v1", kind: "Secret", metadata, data } as KubeObject);
}

/** Waits until the Secret contains another certificate than `old`, and resolves with it. */
export async function untilReplaced(
  { namespace }: ClusterUnderTest,
  name: string,
  old: string,
  timeoutMs: number,
): Promise<string> {
  const certificateOf = (secret: SecretObject | null): string =>
    Buffer.from(secret?.data?.["tls.crt"] ?? "", "base64").toString();
  const isNew = (secret: SecretObject | null): boolean =>
    certificateOf(secret) !== "" && certificateOf(secret) !== old;
  const ref = { namespace, name };
  return certificateOf(
    await eventually<SecretObject>(`${name} has a new certificate`, SECRET, ref, isNew, timeoutMs),
  );
}

export function printOf(pem: string): string {
  return new X509Certificate(pem).fingerprint256.replaceAll(":", "").toLowerCase();
}

/**
 * Waits until all three members present this certificate in a mutual TLS handshake. `folder` is the toolbox's directory with the
 * client's files.
 */
export async function untilShown(
  cluster: ClusterUnderTest,
  box: Toolbox,
  side: Side,
  certificate: string,
  timeoutMs: number,
  folder?: string,
): Promise<void> {
  const print = printOf(certificate);
  const shows = async (ordinal: number): Promise<boolean> => {
    const { name } = cluster.pod(ordinal);
    const host = `${name}.${cluster.ref.name}-peers.${cluster.namespace}.svc.cluster.local`;
    // The toolbox may still have old files, because each volume is updated at its own time.
    const shown = await box.handshake(host, PORTS[side], folder).catch(String);
    return shown === print;
  };
  await until(
    `every member shows its new ${side} certificate`,
    timeoutMs,
    async () => (await Promise.all([0, 1, 2].map(shows))).every(Boolean),
    1000,
  );
}

/** Names, UIDs and restart counts of all pods. Equal results mean that nothing restarted in between. */
export async function livesOf({ namespace, ref }: ClusterUnderTest): Promise<readonly string[]> {
  type Pod = KubeObject & {
    status?: { containerStatuses?: readonly { restartCount: number }[] };
  };
  const labelSelector = `quorate.io/cluster=${ref.name},app.kubernetes.io/component=member`;
  const { items } = await api.list<Pod>(POD, { namespace, labelSelector });
  return items.map(({ metadata, status }) => {
    const counts = status?.containerStatuses?.map(({ restartCount }) => restartCount);
    return `${metadata.name} ${metadata.uid ?? ""} ${counts?.join(",") ?? ""}`;
  });
}
