/**
 * Surveys a cluster: gets the member list, and asks each member for its own status. That needs no quorum, and a member that is
 * down only leaves a gap in the report.
 *
 * A member is tried at the client URLs that it advertises, and then at the given endpoints, which are those that the client was
 * configured with. Any of these addresses may lead to another member or another cluster, so the IDs in each answer are checked.
 */
import { isDeepStrictEqual } from "node:util";
import { isSidelined } from "../api/boot.ts";
import type { MethodSpec } from "../api/method.ts";
import type { Client, Member, StatusResponse } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import { idText, printable, type Report } from "./report.ts";

/** A member that takes longer to report its status counts as down, unless all members do. */
const STATUS_TIMEOUT_MS = 2_000;
/** The `reason` of a member without client URLs. */
export const NEVER_STARTED = "it has never started";
/** How the `reason` of a member begins if another member answers at its address. */
export const OTHER_ANSWERS = "another member answers at";
/** How the `reason` begins if the member that answers has another cluster ID. */
export const OTHER_CLUSTER = "another cluster answers at";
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
  /** The member's client URLs that refuse connections. Set only if the member has answered at a given endpoint instead. */
  readonly refusingUrls?: readonly string[];
  /** Whether the member answers at one of the given endpoints. */
  readonly isEndpoint?: boolean;
}

export interface Survey {
  readonly reached: readonly ReachedMember[];
  readonly unreached: readonly (ListedMember & { readonly reason: string })[];
  /**
   * The given endpoints that belong to other clusters, except those that already appear as the `reason` of an unreached member.
   */
  readonly foreignEndpoints?: readonly string[];
  /** The given endpoints at which nothing answers, or a server of this cluster that is not in the member list. */
  readonly strayEndpoints?: readonly { readonly endpoint: string; readonly reason: string }[];
}

export interface Answers<Response> extends Report {
  readonly answers: readonly { readonly member: ReachedMember; readonly response: Response }[];
}

type StatusAnswer = Pick<ReachedMember, "endpoint" | "status" | "statusMs">;
/** The result of asking one address for its status: the answer, or the text of the error. */
type Probe = StatusAnswer | string;
/** Probes an address. Each address is asked only once, and further calls return the same result. */
type ProbeAt = (endpoint: string) => Promise<Probe>;

interface MemberList {
  readonly members: readonly Member[];
  /** The status of the endpoint that has returned the list. */
  readonly sourceProbe: Probe;
}

/** Returns which members answer, with their status, and which do not. Rejects only if no member returns the member list. */
export async function surveyMembers(client: Client): Promise<Survey> {
  const quick = await surveyWithin(client, STATUS_TIMEOUT_MS);
  // If no member answered in time, try again with the client's whole timeout, which a starved machine may need. At least one
  // member is up, because it has returned the list.
  return quick.reached.length > 0 ? quick : await surveyWithin(client);
}

/** Gets the member list and locates its members. `timeoutMs` limits each request for a status. */
async function surveyWithin(client: Client, timeoutMs?: number): Promise<Survey> {
  const probes = new Map<string, Promise<Probe>>();
  const probeAt = (endpoint: string): Promise<Probe> =>
    probes.get(endpoint) ?? remember(probes, endpoint, probeStatus(client, endpoint, timeoutMs));
  const givenProbes = client.endpoints.map(probeAt);
  const lists = client.endpoints.map(async (endpoint): Promise<MemberList> => {
    const members = await client.cluster.list({ serializable: true, endpoint });
    return { members: members.toSorted(byName), sourceProbe: await probeAt(endpoint) };
  });
  const survey = await locateMembers(client, await firstList(lists), probeAt, []);
  const probed = await Promise.all(givenProbes);
  if (!probed.some((one, at) => probed.slice(0, at).some((other) => mayBeApart(one, other))))
    return survey;
  // The given endpoints may belong to several clusters. The fastest answer must not decide which one is surveyed, because a
  // member that was split off looks healthy by itself. So wait for the lists of all that answer, and survey again.
  const answering = lists.filter((_, at) => typeof probed[at] !== "string");
  const allLists = (await Promise.allSettled(answering)).flatMap((one) =>
    one.status === "fulfilled" ? one.value : [],
  );
  const preferred = preferredList(allLists);
  if (preferred === undefined) return survey;
  const splitOff = allLists
    .filter((list) => mayBeApart(list.sourceProbe, preferred.sourceProbe))
    .filter((list) => !isDeepStrictEqual(list.members, preferred.members))
    .map(({ sourceProbe }) => sourceProbe);
  return await locateMembers(client, preferred, probeAt, splitOff);
}

/**
 * Whether two answers may come from different clusters. Clusters that were created with the same settings have the same IDs, so
 * equal cluster IDs prove nothing. Two members of one cluster have different member IDs, and follow the same leader.
 */
function mayBeApart(one: Probe, other: Probe): boolean {
  if (typeof one === "string" || typeof other === "string") return false;
  const leaders = new Set([one.status.leader, other.status.leader]);
  const haveOwnLeaders = leaders.size === 2 && !leaders.has(0n);
  const haveSameId = one.status.header?.memberId === other.status.header?.memberId;
  return clusterIdOf(one) !== clusterIdOf(other) || haveOwnLeaders || haveSameId;
}

/** Chooses among the lists of several clusters. A cluster with a leader is preferred, and then the one with the most members. */
function preferredList(lists: readonly MemberList[]): MemberList | undefined {
  const leaderRank = ({ sourceProbe }: MemberList): number =>
    Number(typeof sourceProbe !== "string" && sourceProbe.status.leader !== 0n);
  return lists.toSorted(
    (a, b) => leaderRank(b) - leaderRank(a) || b.members.length - a.members.length,
  )[0];
}

/**
 * Finds an address at which each member of the list answers, or the reason why there is none. `splitOff` are the answers of
 * endpoints whose own lists show that they are other clusters.
 */
async function locateMembers(
  client: Client,
  { members: listed, sourceProbe }: MemberList,
  probeAt: ProbeAt,
  splitOff: readonly Probe[],
): Promise<Survey> {
  // Whether an answer comes from another cluster than the list. An unknown cluster ID (0) does not count as another.
  const isForeign = (other: Probe): boolean =>
    splitOff.includes(other) ||
    (clusterIdOf(sourceProbe) !== 0n &&
      clusterIdOf(other) !== 0n &&
      clusterIdOf(other) !== clusterIdOf(sourceProbe));
  const reached: ReachedMember[] = [];
  const unreached: Survey["unreached"][number][] = [];
  const answers = await Promise.all(
    listed.map((member) => findMember(client, member, probeAt, isForeign)),
  );
  const atGivenEndpoints = await Promise.all(client.endpoints.map(probeAt));
  // The servers that answer at the address of an unreached member. Its `reason` reports them, so `foreignEndpoints` does not.
  const namedInReasons = new Set<string>();
  for (const [at, member] of listed.entries()) {
    const label = member.name === "" ? idText(member.id) : printable(member.name);
    const answer = answers[at];
    const isEndpoint = atGivenEndpoints.some((one) => memberIdOf(one) === member.id);
    if (answer) reached.push({ ...member, label, isEndpoint, ...answer });
    else {
      const atFirstUrl = await probeAdvertised(client, member, probeAt)[0];
      if (atFirstUrl !== undefined) namedInReasons.add(identityOf(atFirstUrl));
      unreached.push({ ...member, label, reason: whyUnreached(member, atFirstUrl, isForeign) });
    }
  }
  const foreignEndpoints = atGivenEndpoints.flatMap((one) =>
    typeof one !== "string" && isForeign(one) && !namedInReasons.has(identityOf(one))
      ? printable(one.endpoint)
      : [],
  );
  const strayEndpoints = atGivenEndpoints.flatMap((one, at) => {
    if (isForeign(one) || listed.some(({ id }) => id === memberIdOf(one))) return [];
    const reason = typeof one === "string" ? one : "the server there is not in the member list";
    return { endpoint: printable(client.endpoints[at] ?? ""), reason };
  });
  return { reached, unreached, foreignEndpoints, strayEndpoints };
}

/** Returns the member's own answer, from a URL that it advertises or else from a given endpoint; null if there is none. */
async function findMember(
  client: Client,
  member: Member,
  probeAt: ProbeAt,
  isForeign: (probe: Probe) => boolean,
): Promise<(StatusAnswer & Pick<ReachedMember, "refusingUrls">) | null> {
  // The member ID alone is not enough: after --force-new-cluster, a member has its old ID in another cluster.
  const isThisMember = (answer: StatusAnswer): boolean =>
    answer.status.header?.memberId === member.id && !isForeign(answer);
  const atAdvertisedUrl = await firstAnswer(isThisMember, probeAdvertised(client, member, probeAt));
  if (atAdvertisedUrl !== null) return atAdvertisedUrl;
  // The advertised URLs may work only inside the cluster's network. So try the given endpoints, each of which may be a load
  // balancer that leads to any member.
  const atGivenEndpoint = await firstAnswer(isThisMember, client.endpoints.map(probeAt));
  const advertisedProbes = await Promise.all(probeAdvertised(client, member, probeAt));
  const refusingUrls = client
    .usableUrls(member.clientUrls)
    .filter((_, at) => isRefused(advertisedProbes[at]))
    .map((url) => printable(url));
  return atGivenEndpoint === null ? null : { ...atGivenEndpoint, refusingUrls };
}

function probeAdvertised(
  client: Client,
  { clientUrls }: Member,
  probeAt: ProbeAt,
): Promise<Probe>[] {
  return client.usableUrls(clientUrls).map(probeAt);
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
      return `Could not get ${what} from ${label}: ${whyCallFailed(thrown)}.`;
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

/** Returns why a call has failed, as the end of a sentence in `gaps`. */
export function whyCallFailed(thrown: unknown): string {
  const error = toClientError(thrown);
  if (error.code === "unimplemented") return "it runs etcd";
  if (error.is("permissionDenied")) return "this user lacks the permission";
  return printable(error.message);
}

/**
 * Resolves with the first member list that arrives. All endpoints are asked at once, because one that hangs would use up the
 * time.
 */
async function firstList(lists: readonly Promise<MemberList>[]): Promise<MemberList> {
  // A sidelined member is one whose disk has lost data or has another history than the cluster. Its list may lack members, so
  // that list is used only if no other one arrives.
  const trusted = lists.map(async (pending) => {
    const list = await pending;
    const { sourceProbe } = list;
    if (typeof sourceProbe === "string" || !sourceProbe.status.errors.some(isSidelined))
      return list;
    throw new Error("not the cluster's list");
  });
  // If no endpoint returns any list, reject with the error of the first endpoint.
  return await Promise.any(trusted)
    .catch(() => Promise.any(lists))
    .catch((all: AggregateError) => {
      throw all.errors[0];
    });
}

/** Puts kv-2 before kv-10. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, "en", { numeric: true });
}

async function probeStatus(client: Client, endpoint: string, timeoutMs?: number): Promise<Probe> {
  const startedMs = performance.now();
  try {
    const status = await client.maintenance.status({ endpoint, timeoutMs });
    return { endpoint, status, statusMs: performance.now() - startedMs };
  } catch (thrown) {
    return printable(toClientError(thrown).message);
  }
}

/** Resolves with the first wanted answer that arrives, or with null if no probe has one. */
async function firstAnswer(
  isWanted: (answer: StatusAnswer) => boolean,
  probes: readonly Promise<Probe>[],
): Promise<StatusAnswer | null> {
  const matches = probes.map(async (pending) => {
    const probe = await pending;
    if (typeof probe !== "string" && isWanted(probe)) return probe;
    throw new Error("not this member");
  });
  return await Promise.any(matches).catch(() => null);
}

function isRefused(probe: Probe | undefined): boolean {
  return typeof probe === "string" && probe.includes("ECONNREFUSED");
}

/** Returns the cluster ID in a probe, or 0 if it is unknown. */
function clusterIdOf(probe: Probe): bigint {
  return typeof probe === "string" ? 0n : (probe.status.header?.clusterId ?? 0n);
}

function memberIdOf(probe: Probe): bigint | undefined {
  return typeof probe === "string" ? undefined : probe.status.header?.memberId;
}

/** Returns a text that identifies the server that has answered, by its cluster and member IDs; empty if none has. */
function identityOf(probe: Probe): string {
  return typeof probe === "string" ? "" : `${clusterIdOf(probe)} ${probe.status.header?.memberId}`;
}

/**
 * Returns the `reason` of an unreached member. `probe` is the result at its first usable URL; undefined if it has no such URL.
 */
function whyUnreached(
  { clientUrls }: Member,
  probe: Probe | undefined,
  isForeign: (probe: Probe) => boolean,
): string {
  if (probe === undefined) return clientUrls.length === 0 ? NEVER_STARTED : NO_TLS_URL;
  if (typeof probe === "string") return probe;
  return `${isForeign(probe) ? OTHER_CLUSTER : OTHER_ANSWERS} ${printable(probe.endpoint)}`;
}

function remember<Value>(map: Map<string, Value>, key: string, value: Value): Value {
  map.set(key, value);
  return value;
}
