/** Metrics `etcd_network_…` of the traffic and snapshots between members. Names, labels and buckets are etcd's. */
import type { Registry } from "prom-client";
import type { MemberId } from "../../../src/raft/types.ts";
import {
  exposeHistograms,
  exposeLabeled,
  type Labels,
  type Sample,
} from "../../../src/process/metrics.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Link } from "../../replica/peer/link.ts";
import type { TransferStats, Transfers } from "../../base/stats/transfer-stats.ts";

interface LinkLabels {
  readonly names: readonly string[];
  readonly valuesFor: (peer: MemberId) => Labels;
}

const hex = (id: MemberId): string => id.toString(16);

export function exposeNetwork(registry: Registry, replica: Replica): void {
  const exposePerLink = (
    type: "gauge" | "counter",
    name: string,
    help: string,
    labels: LinkLabels,
    read: (link: Link) => number,
  ): void =>
    exposeLabeled(registry, type, `etcd_network_${name}`, help, labels.names, () =>
      replica.links.all().map((link): Sample => [labels.valuesFor(link.peer), read(link)]),
    );
  const toLabels: LinkLabels = { names: ["To"], valuesFor: (peer) => ({ To: hex(peer) }) };
  const bothEndLabels: LinkLabels = {
    names: ["Local", "Remote"],
    valuesFor: (peer) => ({ Local: hex(replica.identity.memberId), Remote: hex(peer) }),
  };
  exposePerLink(
    "gauge",
    "active_peers",
    "The current number of active peer connections.",
    bothEndLabels,
    (link) => (link.isActive ? 1 : 0),
  );
  exposePerLink(
    "counter",
    "disconnected_peers_total",
    "The total number of disconnected peers.",
    bothEndLabels,
    (link) => link.disconnects,
  );
  exposePerLink(
    "gauge",
    "known_peers",
    "The current number of known peers.",
    bothEndLabels,
    () => 1,
  );
  exposePerLink(
    "counter",
    "peer_sent_bytes_total",
    "The total number of bytes sent to peers.",
    toLabels,
    (link) => link.bytesSent,
  );
  exposePerLink(
    "counter",
    "peer_sent_failures_total",
    "The total number of send failures from peers.",
    toLabels,
    (link) => link.failures,
  );
  exposeReceivedBytes(registry, replica);
  exposeHistograms(
    registry,
    "etcd_network_peer_round_trip_time_seconds",
    "Round-Trip-Time histogram between peers",
    toLabels.names,
    () =>
      replica.links.all().map((link) => [toLabels.valuesFor(link.peer), link.roundTrips] as const),
  );
  exposeTransfers(registry, "send", "To", replica.stats.snapshotsSent);
  exposeTransfers(registry, "receive", "From", replica.stats.snapshotsReceived);
}

function exposeReceivedBytes(registry: Registry, replica: Replica): void {
  exposeLabeled(
    registry,
    "counter",
    "etcd_network_peer_received_bytes_total",
    "The total number of bytes received from peers.",
    ["From"],
    () =>
      Array.from(replica.stats.peerBytesReceived, ([from, bytes]): Sample => [
        { From: hex(from) },
        bytes,
      ]),
  );
}

/** Exposes the metrics of the snapshots that this member has sent to its peers, or has received from them. */
function exposeTransfers(
  registry: Registry,
  verb: "send" | "receive",
  label: "To" | "From",
  stats: TransferStats,
): void {
  const exposePerPeer = (
    type: "gauge" | "counter",
    name: string,
    help: string,
    read: (transfers: Transfers) => number,
  ): void =>
    exposeLabeled(registry, type, `etcd_network_snapshot_${verb}_${name}`, help, [label], () =>
      Array.from(stats.byPeer, ([peer, transfers]): Sample => [
        { [label]: hex(peer) },
        read(transfers),
      ]),
    );
  const noun = verb === "send" ? "sends" : "receives";
  exposePerPeer(
    "counter",
    "success",
    `Total number of successful snapshot ${noun}`,
    ({ succeeded }) => succeeded,
  );
  exposePerPeer(
    "counter",
    "failures",
    `Total number of snapshot ${verb} failures`,
    ({ failed }) => failed,
  );
  exposePerPeer(
    "gauge",
    "inflights_total",
    `Total number of inflight snapshot ${noun}`,
    ({ inFlight }) => inFlight,
  );
  exposeHistograms(
    registry,
    `etcd_network_snapshot_${verb}_total_duration_seconds`,
    `Total latency distributions of v3 snapshot ${noun}`,
    [label],
    () => Array.from(stats.byPeer, ([peer, { seconds }]) => [{ [label]: hex(peer) }, seconds]),
  );
}
