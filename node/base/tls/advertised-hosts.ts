/**
 * Recognizes a new certificate for clients that belongs to another machine: the current certificate is valid for an advertised
 * host, and the new one for none.
 */
import type { X509Certificate } from "node:crypto";
import { dialHost } from "../../../src/base/urls.ts";
import { addressesOf } from "../../../src/client/lookups.ts";
import { alternativeNames, findNameError, isFor } from "../../../src/x509/hosts.ts";
import type { Material } from "./material.ts";

/** A certificate that expires this soon gives way to any other. The time allows for clients whose clocks are ahead. */
const EXPIRES_SOON_MS = 3_600_000;

/** Returns why the member must keep its `current` certificate, or null if it may use the `next` one. */
export async function findReasonToKeep(
  advertisedHosts: readonly string[],
  current: Material,
  next: Material,
): Promise<string | null> {
  const [old, fresh] = [current.leaf, next.leaf];
  if (old === null || fresh === null) return null;
  const [lostHost] = advertisedHosts.filter((host) => isFor(old, host));
  if (lostHost === undefined || advertisedHosts.some((host) => isFor(fresh, host))) return null;
  const soonMs = Date.now() + EXPIRES_SOON_MS;
  if (current.chain.some(({ validToDate }) => validToDate.getTime() < soonMs)) return null;
  if (await isRenamed(advertisedHosts, old, fresh)) return null;
  return `${findNameError(fresh, lostHost)}, or restart the member if its name has changed`;
}

/**
 * Whether a name or an address that only the new certificate has leads to an advertised host. Names that both have do not count,
 * since the certificates of all members may share one, such as `localhost`.
 */
async function isRenamed(
  advertisedHosts: readonly string[],
  old: X509Certificate,
  fresh: X509Certificate,
): Promise<boolean> {
  const isAdded = (host: string): boolean => isFor(fresh, host) && !isFor(old, host);
  const addedNames = alternativeNames(fresh).hosts.filter(isAdded);
  const [own, added] = await Promise.all([resolveAll(advertisedHosts), resolveAll(addedNames)]);
  return own.some((address) => isAdded(address) || added.includes(address));
}

/** A name that cannot be resolved has no addresses. The next reload asks again. */
async function resolveAll(hosts: readonly string[]): Promise<string[]> {
  const found = await Promise.all(hosts.map((host) => addressesOf(dialHost(host)).catch(() => [])));
  return found.flat().map(({ address }) => address);
}
