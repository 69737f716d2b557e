/**
 * Lists the plain HTTP routes of a member, which answer to GET and HEAD. docs/reference/routes.md is generated from this list,
 * and the servers use it to recognize unknown paths. The routes of the JSON gateway, one for each RPC, are not listed here.
 */
import { NOT_FOUND } from "../../../src/grpc/http-exchange.ts";
import type { HttpResponse } from "../../../src/grpc/service.ts";

export interface Route {
  readonly path: string;
  /** The route's description in docs/reference/routes.md. */
  readonly help: string;
  /** What each status means. Any route may also answer 404 for other paths, and 405 for other methods. */
  readonly statuses: Readonly<Record<number, string>>;
}

export const ROUTES: readonly Route[] = [
  {
    path: "/health",
    help: "etcd's health check: no alarm, a leader, and a linearizable read. `?serializable=true` reads on this member alone, `?exclude=NOSPACE` leaves an alarm out",
    statuses: { 200: "healthy", 503: "not healthy; the JSON body has the reason" },
  },
  {
    path: "/livez",
    help: "whether this process works: it reads from its own store, and none of its own work is stuck. Takes the same parameters as `/readyz`",
    statuses: { 200: "alive", 503: "the read failed, or work is stuck" },
  },
  {
    path: "/readyz",
    help: "etcd's readiness check: `data_corruption`, `serializable_read`, `linearizable_read`, `non_learner`. `?verbose` lists them, `?exclude=NAME` leaves one out, `/readyz/NAME` runs one",
    statuses: { 200: "all checks passed", 503: "a check failed; the body names it" },
  },
  {
    path: "/ready",
    help: "whether clients may be sent to this member: it knows a leader, has caught up, can read, and is not a learner, impaired, or stopping. It asks no other member, so that members stay ready when the quorum is lost only for a moment",
    statuses: { 200: "ready", 503: "not ready; the body has the reason" },
  },
  {
    path: "/boot",
    help: "how far the member has come, as JSON: phase and reason, its IDs, the last entry of its log, the leader, fingerprints of its certificates",
    statuses: { 200: "always" },
  },
  {
    path: "/version",
    help: "the versions of Quorate, of the etcd API and of the cluster, as JSON",
    statuses: { 200: "always" },
  },
  {
    path: "/metrics",
    help: "[metrics](metrics.md) in Prometheus' text format",
    statuses: { 200: "always" },
  },
];

const PROFILE_STATUSES = {
  200: "the profile",
  400: "`seconds` is not valid",
  401: "no user",
  403: "the user is not root",
  429: "another profile is being taken",
  503: "the pause would be too long",
};

/** Only with --enable-pprof, and only on the client URLs. */
export const PROFILE_ROUTES: Readonly<Record<"cpu" | "heap", Route>> = {
  cpu: {
    path: "/debug/pprof/profile",
    help: "where the main thread spends its time during the next `?seconds=30`, at most 120",
    statuses: PROFILE_STATUSES,
  },
  heap: {
    path: "/debug/pprof/heap",
    help: "which functions allocated the objects that are alive",
    statuses: PROFILE_STATUSES,
  },
};

const ROUTE_NAMES: ReadonlySet<string> = new Set(ROUTES.map(({ path }) => path.slice(1)));

/** Whether the first segment of a path, such as `readyz` in `/readyz/non_learner`, is the name of a route. */
export function isRoute(firstSegment: string): boolean {
  return ROUTE_NAMES.has(firstSegment);
}

const GUIDE = `
This is a member of Quorate, a key-value store that speaks etcd's protocol.

Its state is at ${ROUTES.map(({ path }) => path).join(", ")}.

To write and read keys, use a client URL with any client of etcd, or:

  quorate ctl --endpoints=URL put foo bar
  quorate ctl --endpoints=URL get foo
  curl -w '\\n' URL/v3/kv/range -d '{"key": "Zm9v"}'    # keys and values are base64
`;

/**
 * Returns the 404 for a path that is no route. For `/`, the body adds a short guide; the status stays etcd's, as probes expect.
 */
export function notFound(path: string): HttpResponse {
  return path === "/" ? { ...NOT_FOUND, body: `${String(NOT_FOUND.body)}${GUIDE}` } : NOT_FOUND;
}
