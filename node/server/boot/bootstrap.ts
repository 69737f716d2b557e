/**
 * Determines the identity of a new member, which either belongs to a new cluster or joins a running one. Later starts read the
 * identity from disk.
 */
import { storedMember } from "../../../src/api/gen/command.ts";
import type { DescribeResponse } from "../../../src/api/gen/peer.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { isUnsupported } from "../../../src/base/releases.ts";
import { isSameUrl, withoutScheme } from "../../../src/base/urls.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Config } from "../../base/config/config.ts";
import type { Discovery } from "../../base/config/discovery.ts";
import { type Identity, NO_FENCE } from "../../replica/storage/data-dir.ts";
import { clusterId, FIRST_ID_SEED, memberId } from "../../replica/storage/member-ids.ts";
import { TooEarlyError } from "../../replica/storage/too-early.ts";
import { forgottenDataError } from "../../replica/disk-identity/forgotten.ts";
import { describePeer } from "../../replica/peer/calls.ts";
import type { PeerDialer } from "../../replica/peer/dialer.ts";
import { unsupportedPeer } from "../../replica/peer/handshake.ts";
import { compareLists, comparePlaces } from "../discovery/same-place.ts";

export interface Bootstrap {
  readonly identity: Identity;
  /** All members of a new cluster. Null for a member that joins, because it receives the list of members with a snapshot. */
  readonly members: readonly Member[] | null;
  /** The members that a joining member contacts until it has a snapshot. Empty for a new cluster. */
  readonly peers: readonly Member[];
}

const ASK_DEADLINE_MS = 2_000;
const JOIN_ATTEMPTS = 30;
const RETRY_MS = 1_000;
/** How long to wait for a name to resolve, as in etcd. A container or a pod may appear in DNS only after it has started. */
const RESOLVE_MS_MAX = 30_000;

export async function bootstrap(
  given: Config,
  dial: PeerDialer,
  logger: Logger,
): Promise<Bootstrap> {
  const config =
    given.discovery === null ? given : await withDiscovery(given, given.discovery, logger);
  if (config.initialClusterState !== "new") return await bootstrapExisting(config, dial, logger);
  await checkAdvertised(config, logger);
  return bootstrapNew(config);
}

/** Completes the configuration by discovery. The module is loaded only here, because it imports the client library. */
async function withDiscovery(
  config: Config,
  discovery: Discovery,
  logger: Logger,
): Promise<Config> {
  const { discover } = await import("../discovery/discover.ts");
  return await discover(config, discovery, logger);
}

/**
 * Computes the identity of a member of a new cluster. All members compute the same ids from the same flags. A cluster with
 * restored data passes another `idSeed`, so that its ids differ from those that the flags alone would give. The caller must
 * call `checkAdvertised` first.
 */
export function bootstrapNew(config: Config, idSeed: bigint = FIRST_ID_SEED): Bootstrap {
  const own = ownUrlsInInitialCluster(config);
  const token =
    idSeed === FIRST_ID_SEED
      ? config.initialClusterToken
      : `${config.initialClusterToken}#${idSeed.toString(16)}`;
  // With DNS discovery, the list comes from SRV records, which have no member names. A name then stays empty until its member
  // starts, and publishes the name together with its client URLs.
  const nameless = config.discovery?.kind === "dns";
  const members = Array.from(config.initialCluster, ([name, peerUrls]) =>
    storedMember({ id: memberId(peerUrls, token, null), name: nameless ? "" : name, peerUrls }),
  );
  const ids = members.map((member) => member.id as MemberId);
  return {
    identity: {
      clusterId: clusterId(ids),
      memberId: memberId(own, token, null),
      idSeed,
      ...NO_FENCE,
    },
    members,
    peers: [],
  };
}

function ownUrlsInInitialCluster(config: Config): readonly string[] {
  const own = config.initialCluster.get(config.name);
  if (own !== undefined) return own;
  throw new QuorateError(
    "configuration",
    `--initial-cluster does not include this member: add ${config.name}=${config.advertisePeerUrls[0] ?? "http://…"} or change --name`,
  );
}

/**
 * Checks that --initial-cluster lists this member with the peer URLs that it advertises. Rejects with "configuration" otherwise.
 * If `logger` is not null, waits for names that do not resolve yet.
 */
export async function checkAdvertised(config: Config, logger: Logger | null): Promise<void> {
  const [own, advertised] = [ownUrlsInInitialCluster(config), config.advertisePeerUrls];
  const endMs = performance.now() + RESOLVE_MS_MAX;
  let comparison = await compareLists(own, advertised);
  if (comparison === "unresolved" && logger !== null) {
    logger.warn({ own, advertised }, "cannot resolve the peer URLs of this member, will retry");
    while (comparison === "unresolved" && performance.now() < endMs) {
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      comparison = await compareLists(own, advertised);
    }
  }
  if (comparison === "same") return;
  const unresolved = comparison === "unresolved" ? ", and one of their names does not resolve" : "";
  throw new QuorateError(
    "configuration",
    `--initial-cluster has ${config.name}=${own.toSorted().join(",")}, but --initial-advertise-peer-urls is ${advertised.toSorted().join(",")}${unresolved}: make them equal`,
  );
}

/** How the running cluster describes the member that wants to join. */
export type MembershipLookup =
  /** `started` is true if the listed member has run before. A member with an empty disk must not take its place then. */
  | { readonly kind: "found"; readonly bootstrap: Bootstrap; readonly started: boolean }
  /** No member lists this member. `answered` is false if no member has answered at all. `reason` has the result for each URL. */
  | { readonly kind: "missing"; readonly answered: boolean; readonly reason: string }
  /** The cluster has a member of a release with which this one does not work. */
  | { readonly kind: "unsupported"; readonly reason: string };

/**
 * Finds the entry of this member, by its peer URLs, in the member list of the running cluster. Rejects if that member has run
 * before, because this empty disk lacks its votes and entries.
 */
export async function bootstrapExisting(
  config: Config,
  dial: PeerDialer,
  logger: Logger,
): Promise<Bootstrap> {
  const { own, others } = splitCluster(config);
  if (others.length === 0) {
    throw new QuorateError(
      "configuration",
      "--initial-cluster-state=existing needs the other members in --initial-cluster: add them",
    );
  }
  const search = { urls: others, own, clusterId: null };
  const found = await awaitMembership(search, JOIN_ATTEMPTS, dial, logger);
  if (found.started) throw forgottenDataError(found.bootstrap.identity.memberId);
  return found.bootstrap;
}

/**
 * Finds the peers of a member that has joined, but was stopped before it received a snapshot. `known` are the URLs that its peers
 * had when it joined. Under an operator, this function retries without a limit.
 */
export async function findPeers(
  config: Config,
  known: readonly string[],
  { clusterId: wanted }: Identity,
  { dial, logger }: { readonly dial: PeerDialer; readonly logger: Logger },
): Promise<readonly Member[]> {
  const { own, others } = splitCluster(config);
  const search = { urls: [...new Set([...others, ...known])], own, clusterId: wanted };
  const hasOperator = config.bootDir !== null;
  const attempts = hasOperator ? Number.POSITIVE_INFINITY : JOIN_ATTEMPTS;
  return (await awaitMembership(search, attempts, dial, logger)).bootstrap.peers;
}

interface Search {
  readonly urls: readonly string[];
  /** Peer URLs of this member. */
  readonly own: ReadonlySet<string>;
  /** The cluster to look for. Members of other clusters are ignored. Null accepts any cluster. */
  readonly clusterId: bigint | null;
}

function splitCluster(config: Config): {
  readonly own: ReadonlySet<string>;
  readonly others: readonly string[];
} {
  const own = new Set(config.initialCluster.get(config.name) ?? config.advertisePeerUrls);
  const others = [...config.initialCluster.values()].flat().filter((url) => !own.has(url));
  return { own, others };
}

async function awaitMembership(
  search: Search,
  attempts: number,
  dial: PeerDialer,
  logger: Logger,
): Promise<Extract<MembershipLookup, { kind: "found" }>> {
  let lastReason = "";
  for (let attempt = 1; attempt <= attempts; attempt++) {
    const lookup = await findMembership(search, dial);
    if (lookup.kind === "found") return lookup;
    if (lookup.kind === "unsupported") throw new QuorateError("configuration", lookup.reason);
    if (lookup.reason !== lastReason)
      logger.warn({ reason: lookup.reason }, "not a member of the cluster yet, will retry");
    lastReason = lookup.reason;
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
  throw new TooEarlyError(
    `no member of the cluster has the peer URLs ${[...search.own].join(",")}: run 'member add' with these peer URLs first`,
  );
}

/**
 * Looks up this member in the running cluster. Asks the members at `urls` one after another, until one of them lists a member
 * that has the peer URLs `own` and has not started yet. A match that has started does not end the search, because a lagging
 * member may still list the old member that this one replaces.
 */
export async function findMembership(
  { urls, own, clusterId: wanted }: Search,
  dial: PeerDialer,
): Promise<MembershipLookup> {
  const reasons: string[] = [];
  let answered = false;
  const started = new Map<bigint, Bootstrap>();
  for (const url of urls) {
    let described: DescribeResponse;
    try {
      described = await describePeer(dial, url, ASK_DEADLINE_MS);
    } catch (error) {
      reasons.push(`${url} does not answer (${QuorateError.from(error).message})`);
      continue;
    }
    answered = true;
    if (wanted !== null && described.clusterId !== wanted) {
      reasons.push(`${url} belongs to cluster ${described.clusterId.toString(16)}`);
      continue;
    }
    if (isUnsupported(described.version))
      return {
        kind: "unsupported",
        reason: unsupportedPeer(described.memberId, described.version),
      };
    const self = await findSelf(described.members, [...own], urls);
    if (self === undefined) {
      reasons.push(`${url} does not list the peer URLs of this member`);
      continue;
    }
    const joined = joinAs(self.id, described);
    // A member publishes its client URLs when it starts for the first time. Once one list has shown them, the member counts as
    // started, even if a later list lacks them.
    if (self.clientUrls.length > 0) started.set(self.id, joined);
    if (!started.has(self.id)) return { kind: "found", bootstrap: joined, started: false };
  }
  const [firstStarted] = started.values();
  if (firstStarted !== undefined) return { kind: "found", bootstrap: firstStarted, started: true };
  return { kind: "missing", answered, reason: reasons.join("; ") };
}

/**
 * Finds this member in a member list, given its peer URLs `own`:
 * 1. Returns the member that has one of these URLs.
 * 2. If there is none, resolves host names, and returns the member whose URL has the same address as one of `own`, provided that
 *    there is exactly one.
 *
 * The second step skips the members at the URLs `others`, which are known to be other members. This member may have taken over
 * the IP address of one of them, and DNS may still return that address for the old name.
 */
async function findSelf(
  members: DescribeResponse["members"],
  own: readonly string[],
  others: readonly string[],
): Promise<DescribeResponse["members"][number] | undefined> {
  const byUrl = members.find(({ peerUrls }) => pairsOf(peerUrls, own).some(isSamePair));
  if (byUrl !== undefined) return byUrl;
  const candidates = members.filter(({ peerUrls }) => !pairsOf(peerUrls, others).some(isSamePair));
  const comparisons = await Promise.all(
    candidates.map(({ peerUrls }) =>
      Promise.all(pairsOf(peerUrls, own).map((pair) => comparePlaces(...pair))),
    ),
  );
  const byAddress = candidates.filter((_member, at) => comparisons[at]?.includes("same"));
  return byAddress.length === 1 ? byAddress[0] : undefined;
}

/** Pairs each of `urls` with each of `others`. All URLs get the scheme http, because the cluster may be moving to TLS or back. */
function pairsOf(urls: readonly string[], others: readonly string[]): [string, string][] {
  const plain = (url: string): string => `http://${withoutScheme(url)}`;
  return urls.flatMap((url) => others.map((other): [string, string] => [plain(url), plain(other)]));
}

function isSamePair(pair: [string, string]): boolean {
  return isSameUrl(...pair);
}

function joinAs(id: bigint, described: DescribeResponse): Bootstrap {
  return {
    identity: {
      clusterId: described.clusterId,
      memberId: id as MemberId,
      idSeed: described.incarnation,
      ...NO_FENCE,
    },
    members: null,
    peers: described.members.map((each) => storedMember({ id: each.id, peerUrls: each.peerUrls })),
  };
}
