/**
 * Answers HTTP on the peer port. Patroni and start scripts ask there for `/members` and `/version`, as etcd serves them. Both
 * routes tell only what `Peer.Describe` tells every caller that passes the port's TLS, so a lone member serves them too.
 */
import { NOT_FOUND } from "../../../src/grpc/http-exchange.ts";
import type { HttpHandler, HttpResponse } from "../../../src/grpc/service.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import { splitTarget } from "./gateway/access.ts";
import { JSON_TYPE, METHOD_NOT_ALLOWED, TEXT, version } from "./http-routes.ts";

interface PeerHttpContext {
  readonly replica: Replica;
  readonly diskIdentity: DiskIdentity;
}

const ROUTES: ReadonlyMap<string, (context: PeerHttpContext) => HttpResponse> = new Map([
  ["/members", members],
  ["/version", ({ replica }) => version(replica)],
]);

export function buildPeerHttp(context: PeerHttpContext): HttpHandler {
  return ({ method, target }, respond) => {
    const route = ROUTES.get(splitTarget(target)[0]);
    if (route === undefined) respond(NOT_FOUND);
    else respond(method === "GET" ? route(context) : METHOD_NOT_ALLOWED);
  };
}

function members({ replica: { identity, machine }, diskIdentity }: PeerHttpContext): HttpResponse {
  const known = machine.members.list().toSorted((a, b) => Number(a.id - b.id));
  // The member is still joining, or has another history than the majority.
  if (known.length === 0 || diskIdentity.isKeptOut)
    return {
      status: 503,
      headers: TEXT,
      body: "this member does not know its cluster's members\n",
    };
  // etcd writes the ID as a number with all its digits, and leaves out empty fields.
  const listed = known.map(({ id, peerUrls, isLearner, name, clientUrls }) => ({
    id: JSON.rawJSON(String(id)),
    peerURLs: peerUrls,
    ...(isLearner ? { isLearner } : {}),
    ...(name === "" ? {} : { name }),
    ...(clientUrls.length === 0 ? {} : { clientURLs: clientUrls }),
  }));
  const headers = { ...JSON_TYPE, "x-etcd-cluster-id": identity.clusterId.toString(16) };
  return { status: 200, headers, body: `${JSON.stringify(listed)}\n` };
}
