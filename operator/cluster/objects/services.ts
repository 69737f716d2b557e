/** The headless Service for peers and the Service for clients. */
import type { V1ServicePort, V1ServiceSpec } from "@kubernetes/client-node";
import { SERVICE } from "../../kube/resources.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import {
  CLIENT_PORT,
  PEER_PORT,
  PROBE_PORT,
  clientSelectorOf,
  clusterNames,
  selectorOf,
} from "../model/names.ts";
import { overlayService } from "./overlay.ts";
import { owned } from "./owned.ts";

export function port(name: string, number: number): V1ServicePort {
  return { name, port: number, targetPort: name, protocol: "TCP" };
}

/** Builds the headless Service. It publishes pods that are not ready, because members must find each other while they start. */
export function buildPeerService(
  cluster: QuorateCluster,
  { peerService = {} }: Pick<DefaultedClusterSpec, "peerService"> = {},
): AppliedObject {
  const { name } = cluster.metadata;
  const operatorSpec = {
    type: "ClusterIP",
    clusterIP: "None",
    publishNotReadyAddresses: true,
    selector: selectorOf(name),
    ports: [port("client", CLIENT_PORT), port("peer", PEER_PORT), port("probe", PROBE_PORT)],
  } satisfies V1ServiceSpec;
  // The user's spec may add fields, but not change these.
  const protectedFields = Object.keys(operatorSpec);
  const spec = overlayService(operatorSpec, peerService.spec, protectedFields);
  return owned(cluster, SERVICE, clusterNames(name).peerService, { spec }, peerService);
}

export function buildClientService(
  cluster: QuorateCluster,
  { clientService }: DefaultedClusterSpec,
  awaitsAuth = false,
): AppliedObject {
  const { name } = cluster.metadata;
  const { type, trafficDistribution } = clientService;
  const operatorSpec = {
    type,
    selector: clientSelectorOf(name, awaitsAuth),
    ports: [port("client", CLIENT_PORT)],
    ...(trafficDistribution === undefined ? {} : { trafficDistribution }),
  } satisfies V1ServiceSpec;
  const protectedFields = ["type", "selector"];
  const spec = overlayService(operatorSpec, clientService.spec, protectedFields);
  return owned(cluster, SERVICE, clusterNames(name).clientService, { spec }, clientService);
}
