/**
 * Compares peer URLs, so that a starting member can find itself in --initial-cluster, a member list, or DNS records. As in etcd,
 * `http://localhost:2380` and `http://127.0.0.1:2380` count as the same place, because the name resolves to the address.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { dialHost, isSameUrl, parseHostUrl, portOf } from "../../../src/base/urls.ts";
import { addressesOf } from "../../../src/client/lookups.ts";

/** The addresses of a name or of an address; empty if it has none. */
export type Resolve = (host: string) => Promise<readonly string[]>;

/**
 * The result of a comparison. `unresolved` means that a name has no address yet, so a later comparison may give another result.
 */
export type Comparison = "same" | "different" | "unresolved";

/**
 * How long a comparison waits for a lookup. A slower lookup continues in the background, and the next attempt gets its answer.
 */
const LOOKUP_MS_MAX = 2_000;

export const resolveHost: Resolve = async (host) => {
  const found = await addressesOf(host).catch(() => []);
  return found.map(({ address }) => address);
};

/** Resolves a name, but gives up with no addresses after `LOOKUP_MS_MAX`. For callers that try again. */
const resolveBriefly: Resolve = async (host) =>
  await Promise.race([resolveHost(host), sleep(LOOKUP_MS_MAX, [], { ref: false })]);

/**
 * Compares two URLs. Host names are resolved only if the URLs differ in nothing but their hosts. etcd compares only the first
 * address of each name. Here any shared address counts, since DNS may change the order of addresses.
 */
export async function comparePlaces(
  one: string,
  other: string,
  resolve: Resolve = resolveBriefly,
): Promise<Comparison> {
  if (isSameUrl(one, other)) return "same";
  const [a, b] = [parseHostUrl(one), parseHostUrl(other)];
  if (a === null || b === null || a.protocol !== b.protocol || portOf(a) !== portOf(b))
    return "different";
  const [ours, theirs] = await Promise.all([
    resolve(dialHost(a.hostname)),
    resolve(dialHost(b.hostname)),
  ]);
  if (ours.length === 0 || theirs.length === 0) return "unresolved";
  const isShared = ours.some((x) => theirs.some((y) => isSameUrl(urlOf(x), urlOf(y))));
  return isShared ? "same" : "different";
}

/** Compares two lists of URLs. They are the same if they are equally long, and each URL has a match in the other list. */
export async function compareLists(
  one: readonly string[],
  other: readonly string[],
): Promise<Comparison> {
  if (one.length !== other.length) return "different";
  const findInList = async (url: string, list: readonly string[]): Promise<Comparison> => {
    if (list.some((each) => isSameUrl(url, each))) return "same";
    const comparisons = await Promise.all(list.map((each) => comparePlaces(url, each)));
    if (comparisons.includes("same")) return "same";
    return comparisons.includes("unresolved") ? "unresolved" : "different";
  };
  const matches = await Promise.all([
    ...one.map((url) => findInList(url, other)),
    ...other.map((url) => findInList(url, one)),
  ]);
  if (matches.includes("different")) return "different";
  return matches.includes("unresolved") ? "unresolved" : "same";
}

/** Wraps an IP address in a URL, so that `isSameUrl` can ignore its spelling. The `%` of an IPv6 zone must be escaped. */
function urlOf(address: string): string {
  return address.includes(":") ? `http://[${address.replace("%", "%25")}]` : `http://${address}`;
}
