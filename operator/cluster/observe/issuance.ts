/** Reads why cert-manager has not issued a certificate. */
import { CERTIFICATE, CERTIFICATE_REQUEST } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

interface Conditioned extends KubeObject {
  readonly status?: { readonly conditions?: readonly Condition[] };
}

/** What cert-manager says about each Certificate of the cluster that is not ready, by name. */
export async function readIssuance(
  kube: KubeApi,
  namespace: string,
  owned: ReadonlyMap<string, KubeObject>,
): Promise<ReadonlyMap<string, string>> {
  const waiting = [...owned.values()].filter(
    (object): object is Conditioned => object.kind === CERTIFICATE.kind && !isReady(object),
  );
  if (waiting.length === 0) return new Map();
  const requests = await readRequests(kube, namespace);
  return new Map(
    waiting.flatMap((certificate) => {
      const said = messageOf(certificate, requests);
      return said === null ? [] : [[certificate.metadata.name, said]];
    }),
  );
}

function conditionOf({ status }: Conditioned, type: string, value: string): Condition | undefined {
  return status?.conditions?.find((each) => each.type === type && each.status === value);
}

function isReady(certificate: Conditioned): boolean {
  return conditionOf(certificate, "Ready", "True") !== undefined;
}

/**
 * Returns cert-manager's message about a Certificate. Failures appear on the Certificate itself, but only its newest
 * CertificateRequest says what it is waiting for.
 */
function messageOf(certificate: Conditioned, requests: readonly Conditioned[]): string | null {
  const { uid } = certificate.metadata;
  const newest = requests
    .filter(({ metadata }) => metadata.ownerReferences?.some((owner) => owner.uid === uid))
    .toSorted((a, b) => createdAt(a) - createdAt(b))
    .at(-1);
  const request =
    newest === undefined
      ? undefined
      : (conditionOf(newest, "Denied", "True") ??
        conditionOf(newest, "InvalidRequest", "True") ??
        conditionOf(newest, "Ready", "False"));
  const found = request ?? conditionOf(certificate, "Issuing", "False");
  return found?.message ?? null;
}

function createdAt({ metadata }: KubeObject): number {
  return Date.parse(metadata.creationTimestamp ?? "");
}

/** Lists the CertificateRequests. Returns none if they cannot be read, since they only add detail to a message. */
async function readRequests(kube: KubeApi, namespace: string): Promise<readonly Conditioned[]> {
  try {
    return (await kube.list<Conditioned>(CERTIFICATE_REQUEST, { namespace })).items;
  } catch (thrown) {
    if (thrown instanceof KubeError) return [];
    throw thrown;
  }
}
