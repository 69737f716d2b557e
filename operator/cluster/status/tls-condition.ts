/**
 * Computes the address for clients, and the condition TLSReady for a cluster that does not use only TLS. A member's transport
 * says whether it serves TLS, plaintext, or both. `pinned.transport` is the transport of the pod template, which a member gets
 * when it restarts.
 */
import type { ClusterCondition, ClusterReason } from "../../api/conditions.ts";
import { CLIENT_PORT, clusterNames, podHost } from "../model/names.ts";
import { transportStepOf } from "../plan/tls-migration.ts";
import {
  type Scheme,
  type Transport,
  advertisedBy,
  commonScheme,
  servesClients,
  servesPeers,
  wantedTransport,
} from "../model/transport.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";

function runningTransports({ slots }: ClusterView): readonly Transport[] {
  return slots.flatMap(({ transport }) => transport ?? []);
}

/** The URL with which clients reach every member, now and after restarts. */
export function endpointOf(view: ClusterView): string {
  return endpointBy(view, clientSchemeOf(view));
}

/**
 * Returns the client URL of each voter. The URLs come from the members that the cluster is meant to have, because there is no
 * member list without a quorum.
 */
export function memberEndpointsOf(view: ClusterView): string[] {
  const { journal, observed, slots, spec } = view;
  const scheme = clientSchemeOf(view);
  // With `names: ExtraNames`, the certificate is not valid for the names of the pods.
  if (scheme === "https" && spec.tls?.client?.names === "ExtraNames") return [];
  const { name, namespace = "" } = observed.cluster.metadata;
  return slots
    .filter(
      ({ ordinal, member }) =>
        ordinal < Math.min(journal.size, spec.replicas) && member?.isLearner !== true,
    )
    .map(
      (slot) =>
        `${scheme}://${podHost({ name, namespace }, slot.name, journal.pinned.clusterDomain)}:${CLIENT_PORT}`,
    );
}

function clientSchemeOf(view: ClusterView): Scheme {
  return commonScheme(
    wantedTransport(view.spec),
    view.journal.pinned.transport,
    runningTransports(view),
  );
}

/**
 * Returns the client URL for this scheme. With `names: ExtraNames`, the certificate is not valid for the name of the Service, so
 * the URL uses one of the extra names.
 */
function endpointBy({ observed, spec }: ClusterView, scheme: Scheme): string {
  const { name, namespace = "" } = observed.cluster.metadata;
  const { names, extraNames = [] } = spec.tls?.client ?? {};
  const needsExtraName = scheme === "https" && names === "ExtraNames";
  const extraName = needsExtraName ? extraNames.find((each) => !each.startsWith("*.")) : undefined;
  const host = extraName ?? `${clusterNames(name).clientService}.${namespace}.svc`;
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${CLIENT_PORT}`;
}

/**
 * Returns TLSReady for a cluster that accepts plaintext, or is moving to TLS or away from it. Returns null for a cluster
 * that uses only TLS.
 */
export function buildTransportCondition(view: ClusterView): ClusterCondition<"TLSReady"> | null {
  const { transport: current } = view.journal.pinned;
  const wanted = wantedTransport(view.spec);
  const all = [current, ...runningTransports(view)];
  // Whether the template, the pods, and the peer URLs all match the spec.
  const isMoveComplete =
    all.every((one) => one === wanted) && transportStepOf(view).kind === "none";
  const condition = (
    reason: ClusterReason<"TLSReady">,
    message: string,
  ): ClusterCondition<"TLSReady"> => ({
    type: "TLSReady",
    status: all.every((one) => servesClients(one, "https")) ? "True" : "False",
    reason,
    message,
  });
  if (!isMoveComplete) return condition(...moveInProgress(view, wanted));
  if (wanted === "Tls") return null;
  const plain = endpointBy(view, "http");
  const secure = endpointBy(view, "https");
  return wanted === "Plaintext"
    ? condition("Plaintext", `unsafe.plaintext is true: there is no TLS, and clients use ${plain}`)
    : condition(
        "PlaintextAccepted",
        `clients without TLS are accepted too: ${REMEDIES.refusePlaintext(secure)}`,
      );
}

/**
 * Returns the reason and the message during a move to TLS or away from it. The part of the message after the last "; " says what
 * clients have to do, and the events depend on that part.
 */
function moveInProgress(view: ClusterView, wanted: Transport): [ClusterReason<"TLSReady">, string] {
  const { transport: current } = view.journal.pinned;
  const [plain, secure] = [endpointBy(view, "http"), endpointBy(view, "https")];
  const currentUrl = endpointOf(view);
  // Whether all members already serve the scheme that clients will use in the end.
  const canClientsMove = currentUrl.startsWith(`${advertisedBy(wanted)}:`);
  if (wanted === "Plaintext")
    return [
      "TurningTLSOff",
      canClientsMove
        ? `${stageOf(view)}; clients must move to ${plain} now: clients with TLS are rejected after the last restarts`
        : `${stageOf(view)}; clients continue to use ${currentUrl}`,
    ];
  // All members use TLS; only whether they also accept plaintext changes.
  if ([current, ...runningTransports(view)].every((one) => !servesPeers(one, "http")))
    return wanted === "Tls"
      ? ["RefusingPlaintext", `${stageOf(view)}; clients use ${secure}`]
      : [
          "AcceptingPlaintext",
          `${stageOf(view)}; clients continue to use ${currentUrl} until the members have restarted`,
        ];
  const after =
    wanted === "Tls"
      ? `clients without TLS are rejected after the last restarts; with unsafe.acceptPlaintext, they are still accepted`
      : `clients without TLS are accepted until unsafe.acceptPlaintext is removed`;
  return [
    "TurningTLSOn",
    canClientsMove
      ? `${stageOf(view)}; clients must move to ${secure} now: ${after}`
      : `${stageOf(view)}; clients continue to use ${currentUrl}`,
  ];
}

function stageOf(view: ClusterView): string {
  const { transport } = view.journal.pinned;
  const behind = view.slots.filter((slot) => (slot.transport ?? transport) !== transport);
  if (behind.length > 0)
    return `members are restarting one at a time: ${behind.map(({ name }) => name).join(", ")} must still restart`;
  const step = transportStepOf(view);
  switch (step.kind) {
    case "switch":
      return transport === "Plaintext"
        ? "certificates are being issued"
        : "all members are ready for the next restart";
    case "move":
      return `members accept TLS and plaintext, and peer URLs are being changed to ${step.scheme}`;
    default:
      return "all members are up to date";
  }
}
