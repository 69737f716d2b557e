/**
 * Builds the Services and routes for clients outside Kubernetes, from `spec.listeners`. Each listener has one entrance for all
 * members, and also one per member if the listener gives each member a host name. An entrance is a Service, plus a TLSRoute if
 * the listener has gateways.
 */
import type { V1ServiceSpec } from "@kubernetes/client-node";
import { isIP } from "node:net";
import { SERVICE, TLS_ROUTE } from "../../kube/resources.ts";
import type {
  DefaultedClusterSpec,
  DefaultedListenerSpec,
  QuorateCluster,
} from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { memberHost, ordinals } from "../model/listeners.ts";
import { CLIENT_PORT, clientSelectorOf, podName } from "../model/names.ts";
import { overlayService } from "./overlay.ts";
import { owned } from "./owned.ts";
import { port } from "./services.ts";
import { REMEDIES } from "../model/remedies.ts";

/** Every pod of a StatefulSet has this label. */
const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

interface Entrance {
  readonly service: string;
  readonly hosts: readonly string[];
  /** The member that the Service selects; null for all members. */
  readonly ordinal: number | null;
}

/** Builds the Services and TLSRoutes of all listeners. `servesTlsRoutes` says whether the API server knows that kind. */
export function buildListeners(
  cluster: QuorateCluster,
  { listeners = [] }: Pick<DefaultedClusterSpec, "listeners">,
  memberCount: number,
  servesTlsRoutes: boolean,
  awaitsAuth = false,
): AppliedObject[] {
  return listeners.flatMap((listener) =>
    entrancesOf(cluster.metadata.name, listener, memberCount).flatMap((entrance) => {
      const service = buildService(cluster, listener, entrance, awaitsAuth);
      const hasGateways = (listener.gateways ?? []).length > 0;
      const getsRoute = servesTlsRoutes && hasGateways && routableHosts(entrance.hosts).length > 0;
      return getsRoute ? [service, buildRoute(cluster, listener, entrance)] : [service];
    }),
  );
}

/** Returns a message for each listener that has gateways, but cannot get a TLSRoute. */
export function routeProblems(
  { listeners = [] }: Pick<DefaultedClusterSpec, "listeners">,
  servesTlsRoutes: boolean,
): string[] {
  return listeners.flatMap(({ name, gateways = [], hostNames = [] }) => {
    const what = `the listener ${name} has gateways, but no TLSRoute`;
    if (gateways.length === 0) return [];
    if (!servesTlsRoutes) return [`${what}: ${REMEDIES.installGatewayApi()}`];
    return routableHosts(hostNames).length === 0
      ? [`${what}: a gateway cannot route by IP address, so ${REMEDIES.addHostName()}`]
      : [];
  });
}

/**
 * Returns the host names for a route, since the Gateway API accepts neither IP addresses nor capital letters. If none is left,
 * there must be no route: it would take all connections.
 */
function routableHosts(hosts: readonly string[]): string[] {
  return [...new Set(hosts.filter((host) => isIP(host) === 0).map((host) => host.toLowerCase()))];
}

function entrancesOf(
  cluster: string,
  listener: DefaultedListenerSpec,
  memberCount: number,
): readonly Entrance[] {
  const service = `${cluster}-${listener.name}`;
  const shared = { service, hosts: listener.hostNames ?? [], ordinal: null };
  const perMember = ordinals(memberCount).flatMap((ordinal) => {
    const host = memberHost(listener, ordinal);
    return host === null ? [] : [{ service: `${service}-${ordinal}`, hosts: [host], ordinal }];
  });
  return [shared, ...perMember];
}

function buildService(
  cluster: QuorateCluster,
  listener: DefaultedListenerSpec,
  { service, hosts, ordinal }: Entrance,
  awaitsAuth: boolean,
): AppliedObject {
  const { name } = cluster.metadata;
  const operatorSpec = {
    type: listener.type,
    selector: {
      ...clientSelectorOf(name, awaitsAuth),
      ...(ordinal === null ? {} : { [POD_NAME_LABEL]: podName(name, ordinal) }),
    },
    ports: [port("client", CLIENT_PORT)],
  } satisfies V1ServiceSpec;
  const fillPlaceholders = (value: string): string =>
    value.replaceAll("{ordinal}", String(ordinal ?? "")).replaceAll("{host}", hosts.join(","));
  const annotations = Object.fromEntries(
    Object.entries(listener.annotations ?? {}).map(([key, value]) => [
      key,
      fillPlaceholders(value),
    ]),
  );
  const protectedFields = ["type", "selector"];
  const spec = overlayService(operatorSpec, listener.spec, protectedFields);
  return owned(cluster, SERVICE, service, { spec }, { ...listener, annotations });
}

/** Builds a TLSRoute. The gateway reads the host name that the client asks for, and passes the connection on unchanged. */
function buildRoute(
  cluster: QuorateCluster,
  { gateways = [] }: DefaultedListenerSpec,
  { service, hosts }: Entrance,
): AppliedObject {
  return owned(cluster, TLS_ROUTE, service, {
    spec: {
      parentRefs: gateways,
      hostnames: routableHosts(hosts),
      rules: [{ backendRefs: [{ name: service, port: CLIENT_PORT }] }],
    },
  });
}
