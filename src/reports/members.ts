/** Asks every member for itself. This needs no quorum, and a member that is down only leaves a gap. */
import { isSidelined } from "../api/boot.ts";
import type { MethodSpec } from "../api/method.ts";
import type { Client, Member, StatusResponse } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import { idText, printable, type Report } from "./report.ts";

/** A member that takes longer to report its status counts as down. */
const STATUS_TIMEOUT_MS = 2_000;
/** The `reason` of a member without client URLs. */
export const NEVER_STARTED = "it has never started";
/** The beginning of the `reason` of a member whose address has another one. */
export const OTHER_ANSWERS = "another member answers at";
const NO_TLS_URL =
  "it advertises no URL with TLS, which the login needs, so name it in --endpoints";

export interface ListedMember extends Member {
  /** Its name, or its ID if it has never started. Printable. */
  readonly label: string;
}

export interface ReachedMember extends ListedMember {
  /** The address at which it has answered. */
  readonly endpoint: string;
  readonly status: StatusResponse;
  readonly statusMs: number;
}

export interface Survey {
  readonly reached: readonly ReachedMember[];
  readonly unreached: readonly (ListedMember & { readonly reason: string })[];
}

export interface Answers<Response> extends Report {
  readonly answers: readonly { readonly member: ReachedMember; readonly response: Response }[];
}

type Probe = Pick<ReachedMember, "endpoint" | "status" | "statusMs"> | string;

/** Rejects only if no member returns the member list. */
export async function surveyMembers(client: Client): Promise<Survey> {
  const probes = new Map<string, Promise<Probe>>();
  const probe = (endpoint: string): Promise<Probe> =>
    probes.get(endpoint) ?? remember(probes, endpoint, probeStatus(client, endpoint));
  for (const endpoint of client.endpoints) void probe(endpoint);
  const listed = await listMembers(client, probe);
  const reached: ReachedMember[] = [];
  const unreached: Survey["unreached"][number][] = [];
  const found = await Promise.all(
    listed.map(async ({ id, clientUrls }) => {
      // The advertised URLs may work only inside the cluster's network, and a given endpoint may be a load balancer.
      const advertised = await firstOf(id, client.usableUrls(clientUrls).map(probe));
      return advertised ?? (await firstOf(id, client.endpoints.map(probe)));
    }),
  );
  for (const [at, member] of listed.entries()) {
    const label = member.name === "" ? idText(member.id) : printable(member.name);
    const answer = found[at];
    if (answer) reached.push({ ...member, label, ...answer });
    else
      unreached.push({
        ...member,
        label,
        reason: await reasonOf(member, client.usableUrls(member.clientUrls).map(probe)),
      });
  }
  return { reached, unreached };
}

/** Calls a method at each member. `what` completes "Could not get … from kv-0". */
export async function askEach<Request, Response>(
  client: Client,
  { reached, unreached }: Survey,
  method: MethodSpec<Request, Response>,
  request: Request,
  what: string,
): Promise<Answers<Response>> {
  const ask = async (member: ReachedMember): Promise<Answers<Response>["answers"][0] | string> => {
    const { endpoint, label } = member;
    try {
      return { member, response: await client.call(method, request, "local", { endpoint }) };
    } catch (thrown) {
      return `Could not get ${what} from ${label}: ${whyUntold(thrown)}.`;
    }
  };
  const results = await Promise.all(reached.map(ask));
  return {
    answers: results.filter((result) => typeof result !== "string"),
    gaps: [
      ...unreached.map(({ label }) => `Could not get ${what} from ${label}: it cannot be reached.`),
      ...results.filter((result) => typeof result === "string"),
    ],
  };
}

/** The end of a sentence in `gaps`, for a call that has failed. */
export function whyUntold(thrown: unknown): string {
  const error = toClientError(thrown);
  if (error.code === "unimplemented") return "it runs etcd or an older release of Quorate";
  if (error.is("permissionDenied")) return "this user lacks the permission";
  return printable(error.message);
}

/** Asks all endpoints at once, since one that hangs would otherwise take all the time. */
async function listMembers(
  client: Client,
  probe: (endpoint: string) => Promise<Probe>,
): Promise<readonly Member[]> {
  const lists = client.endpoints.map(async (endpoint) =>
    client.cluster.list({ serializable: true, endpoint }),
  );
  // The list on a wrong disk may lack members, so it is the last resort.
  const trusted = client.endpoints.map(async (endpoint, at) => {
    const [list = [], probed] = await Promise.all([lists[at], probe(endpoint)]);
    if (typeof probed === "string" || !probed.status.errors.some(isSidelined)) return list;
    throw new Error("not the cluster's list");
  });
  const members = await Promise.any(trusted)
    .catch(() => Promise.any(lists))
    .catch((all: AggregateError) => {
      throw all.errors[0];
    });
  return members.toSorted(byName);
}

/** Puts kv-2 before kv-10. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, "en", { numeric: true });
}

async function probeStatus(client: Client, endpoint: string): Promise<Probe> {
  const startedMs = performance.now();
  try {
    const status = await client.maintenance.status({ endpoint, timeoutMs: STATUS_TIMEOUT_MS });
    return { endpoint, status, statusMs: performance.now() - startedMs };
  } catch (thrown) {
    return printable(toClientError(thrown).message);
  }
}

async function firstOf(
  id: bigint,
  probes: readonly Promise<Probe>[],
): Promise<Exclude<Probe, string> | null> {
  const matches = probes.map(async (pending) => {
    const probe = await pending;
    if (typeof probe !== "string" && probe.status.header?.memberId === id) return probe;
    throw new Error("not this member");
  });
  return await Promise.any(matches).catch(() => null);
}

async function reasonOf(
  { clientUrls }: Member,
  [first]: readonly Promise<Probe>[],
): Promise<string> {
  const probe = (await first) ?? (clientUrls.length === 0 ? NEVER_STARTED : NO_TLS_URL);
  return typeof probe === "string" ? probe : `${OTHER_ANSWERS} ${printable(probe.endpoint)}`;
}

function remember<Value>(map: Map<string, Value>, key: string, value: Value): Value {
  map.set(key, value);
  return value;
}
