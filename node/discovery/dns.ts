/** Discovery by SRV records: `_etcd-server._tcp.DOMAIN` and, for members with TLS, `_etcd-server-ssl._tcp.DOMAIN`. */
import { QuorateError } from "../../src/base/errors.ts";
import { dialHost, hostUrl } from "../../src/base/urls.ts";
import type { Config } from "../config/config.ts";
import { portOf } from "../config/urls.ts";
import type { Discovery } from "../config/discovery.ts";
import { addressesOf } from "../../src/client/lookups.ts";
import { type ResolveSrv, searchSrv, urlsByDns } from "./srv.ts";

export interface Dns {
  readonly resolveSrv: ResolveSrv;
  /** Addresses of a host; empty if it has none. */
  addressesOf(host: string): Promise<readonly string[]>;
}

export const systemDns: Dns = {
  resolveSrv: searchSrv,
  addressesOf: async (host) => {
    try {
      return (await addressesOf(host)).map(({ address }) => address);
    } catch {
      return [];
    }
  },
};

export interface FoundMembers {
  /**
   * Peer URLs by member name. Other members use their URL as a name until they start, since the records contain none.
   */
  readonly members: ReadonlyMap<string, readonly string[]>;
  /** The peer URLs of this member, as the records have them. */
  readonly own: readonly string[];
}

/** Throws "configuration" if no record points to this member. */
export async function findByDns(
  { name, advertisePeerUrls }: Pick<Config, "name" | "advertisePeerUrls">,
  { domain, service }: Extract<Discovery, { kind: "dns" }>,
  dns: Dns,
): Promise<FoundMembers> {
  const urls = await urlsByDns({ service: "etcd-server", suffix: service, domain }, dns.resolveSrv);
  const here = new Set(
    (await Promise.all(advertisePeerUrls.map((url) => endpointsOf(url, dns)))).flat(),
  );
  const own: string[] = [];
  const members = new Map<string, readonly string[]>();
  for (const url of urls) {
    const endpoints = await endpointsOf(url, dns);
    if (endpoints.some((endpoint) => here.has(endpoint))) own.push(url);
    else members.set(url, [url]);
  }
  if (own.length === 0) {
    throw new QuorateError(
      "configuration",
      `--discovery-srv: no record points to ${advertisePeerUrls.join(",")} (found ${urls.join(",")}): correct --initial-advertise-peer-urls`,
    );
  }
  return { members: new Map([[name, own], ...members]), own };
}

/** Scheme, address and port, for each address of the URL's host. */
async function endpointsOf(text: string, dns: Dns): Promise<string[]> {
  const url = hostUrl(text);
  const addresses = await dns.addressesOf(dialHost(url.hostname));
  return [url.hostname, ...addresses].map((host) => `${url.protocol}//${host}:${portOf(url)}`);
}
