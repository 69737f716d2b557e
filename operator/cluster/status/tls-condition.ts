/**
 * Computes parts of a QuorateCluster's status: the URLs for clients, and the condition TLSReady for a cluster that does not use
 * only TLS.
 *
 * A member's transport says whether it serves TLS, plaintext, or both. The spec asks for one of three: `Plaintext`,
 * `PlaintextAccepted` (peers need TLS, but clients do not), or `Tls`. A migration takes a running cluster from one to another, if
 * necessary through mixed transports, in which peers may use both. `pinned.transport` is the transport of the pod template, which
 * a member gets when it restarts.
 */
import type { ClusterCondition, ClusterReason } from "../../api/conditions.ts";
import { CLIENT_PORT, clusterNames, podHost } from "../model/names.ts";
import { transportStepOf } from "../plan/security/tls-migration.ts";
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

function templateAndPodTransports(view: ClusterView): readonly Transport[] {
  return [view.journal.pinned.transport, ...runningTransports(view)];
}

/** The URL with which clients reach every member, now and after restarts. */
export function endpointOf(view: ClusterView): string {
  return endpointWithScheme(view, clientSchemeOf(view));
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
  // While the cluster is scaled, this leaves out the members that are yet to be added, and those that are to be removed.
  const lastingSize = Math.min(journal.size, spec.replicas);
  return slots
    .filter(({ ordinal, member }) => ordinal < lastingSize && member?.isLearner !== true)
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
function endpointWithScheme({ observed, spec }: ClusterView, scheme: Scheme): string {
  const { name, namespace = "" } = observed.cluster.metadata;
  const { names, extraNames = [] } = spec.tls?.client ?? {};
  const needsExtraName = scheme === "https" && names === "ExtraNames";
  const extraName = needsExtraName ? extraNames.find((each) => !each.startsWith("*.")) : undefined;
  const host = extraName ?? `${clusterNames(name).clientService}.${namespace}.svc`;
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${CLIENT_PORT}`;
}

/**
 * Returns TLSReady for a cluster that accepts plaintext or is in a migration, and null for a cluster that uses only TLS. The
 * status is True if clients can use TLS with every member, now and after restarts, even if plaintext is accepted too.
 */
export function buildTransportCondition(view: ClusterView): ClusterCondition<"TLSReady"> | null {
  const wanted = wantedTransport(view.spec);
  const transports = templateAndPodTransports(view);
  // Whether the template, the pods, and the peer URLs all match the spec.
  const isMigrationComplete =
    transports.every((one) => one === wanted) && transportStepOf(view).kind === "none";
  const condition = (
    reason: ClusterReason<"TLSReady">,
    message: string,
  ): ClusterCondition<"TLSReady"> => ({
    type: "TLSReady",
    status: transports.every((one) => servesClients(one, "https")) ? "True" : "False",
    reason,
    message,
  });
  if (!isMigrationComplete) return condition(...describeMigration(view, wanted));
  if (wanted === "Tls") return null;
  const plain = endpointWithScheme(view, "http");
  const secure = endpointWithScheme(view, "https");
  return wanted === "Plaintext"
    ? condition("Plaintext", `unsafe.plaintext is true: there is no TLS, and clients use ${plain}`)
    : condition(
        "PlaintextAccepted",
        `clients without TLS are accepted too: ${REMEDIES.refusePlaintext(secure)}`,
      );
}

/**
 * Returns the reason and the message during a migration. There are three cases:
 * - TLS is being turned off.
 * - The peers already use only TLS, so all that changes is whether clients may also use plaintext.
 * - TLS is being turned on.
 *
 * The part of the message after the last "; " says what clients have to do. events.ts relies on that: it emits an event whenever
 * that part or the reason changes.
 */
function describeMigration(
  view: ClusterView,
  wanted: Transport,
): [ClusterReason<"TLSReady">, string] {
  const [plain, secure] = [endpointWithScheme(view, "http"), endpointWithScheme(view, "https")];
  const currentUrl = endpointOf(view);
  // Whether all members already serve the scheme that clients will use in the end.
  const canClientsMove = currentUrl.startsWith(`${advertisedBy(wanted)}:`);
  if (wanted === "Plaintext")
    return [
      "TurningTLSOff",
      canClientsMove
        ? `${describeStage(view)}; clients must move to ${plain} now: clients with TLS are rejected after the last restarts`
        : `${describeStage(view)}; clients continue to use ${currentUrl}`,
    ];
  const doPeersRequireTls = templateAndPodTransports(view).every(
    (one) => !servesPeers(one, "http"),
  );
  if (doPeersRequireTls)
    return wanted === "Tls"
      ? ["RefusingPlaintext", `${describeStage(view)}; clients use ${secure}`]
      : [
          "AcceptingPlaintext",
          `${describeStage(view)}; clients continue to use ${currentUrl} until the members have restarted`,
        ];
  const plaintextOutlook =
    wanted === "Tls"
      ? `clients without TLS are rejected after the last restarts; with unsafe.acceptPlaintext, they are still accepted`
      : `clients without TLS are accepted until unsafe.acceptPlaintext is removed`;
  return [
    "TurningTLSOn",
    canClientsMove
      ? `${describeStage(view)}; clients must move to ${secure} now: ${plaintextOutlook}`
      : `${describeStage(view)}; clients continue to use ${currentUrl}`,
  ];
}

/**
 * Says how far the migration has come. Once all pods have the template's transport, that depends on the next step: "switch"
 * changes the template's transport again, and "move" changes the scheme of the peer URLs.
 */
function describeStage(view: ClusterView): string {
  const { transport } = view.journal.pinned;
  const notRestarted = view.slots.filter((slot) => (slot.transport ?? transport) !== transport);
  if (notRestarted.length > 0)
    return `members are restarting one at a time: ${notRestarted.map(({ name }) => name).join(", ")} must still restart`;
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
