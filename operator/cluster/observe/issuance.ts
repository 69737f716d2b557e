/** Reads why cert-manager has not issued a certificate. */
import { CERTIFICATE, CERTIFICATE_REQUEST } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

interface ObjectWithConditions extends KubeObject {
  readonly status?: { readonly conditions?: readonly Condition[] };
}

/** Returns cert-manager's message about each Certificate that is not ready, by name. `owned` has the cluster's objects. */
export async function readIssuance(
  kube: KubeApi,
  namespace: string,
  owned: ReadonlyMap<string, KubeObject>,
): Promise<ReadonlyMap<string, string>> {
  const waiting = [...owned.values()].filter(
    (object): object is ObjectWithConditions =>
      object.kind === CERTIFICATE.kind && !isReady(object),
  );
  if (waiting.length === 0) return new Map();
  const requests = await readRequests(kube, namespace);
  return new Map(
    waiting.flatMap((certificate) => {
      const explanation = messageOf(certificate, requests);
      return explanation === null ? [] : [[certificate.metadata.name, explanation]];
    }),
  );
}

function findCondition(
  { status }: ObjectWithConditions,
  type: string,
  wantedStatus: string,
): Condition | undefined {
  return status?.conditions?.find((each) => each.type === type && each.status === wantedStatus);
}

function isReady(certificate: ObjectWithConditions): boolean {
  return findCondition(certificate, "Ready", "True") !== undefined;
}

/**
 * Returns cert-manager's message about a Certificate. Failures appear on the Certificate itself, but only its newest
 * CertificateRequest says what it is waiting for.
 */
function messageOf(
  certificate: ObjectWithConditions,
  requests: readonly ObjectWithConditions[],
): string | null {
  const { uid } = certificate.metadata;
  const newest = requests
    .filter(({ metadata }) => metadata.ownerReferences?.some((owner) => owner.uid === uid))
    .toSorted((a, b) => createdAt(a) - createdAt(b))
    .at(-1);
  const requestCondition =
    newest === undefined
      ? undefined
      : (findCondition(newest, "Denied", "True") ??
        findCondition(newest, "InvalidRequest", "True") ??
        findCondition(newest, "Ready", "False"));
  const condition = requestCondition ?? findCondition(certificate, "Issuing", "False");
  return condition?.message ?? null;
}

function createdAt({ metadata }: KubeObject): number {
  return Date.parse(metadata.creationTimestamp ?? "");
}

/** Lists the CertificateRequests. Returns none if they cannot be read, since they only add detail to a message. */
async function readRequests(
  kube: KubeApi,
  namespace: string,
): Promise<readonly ObjectWithConditions[]> {
  try {
    return (await kube.list<ObjectWithConditions>(CERTIFICATE_REQUEST, { namespace })).items;
  } catch (thrown) {
    if (thrown instanceof KubeError) return [];
    throw thrown;
  }
}
