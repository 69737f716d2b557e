/** Discovery by SRV records: `_etcd-server._tcp.DOMAIN` and, for members with TLS, `_etcd-server-ssl._tcp.DOMAIN`. */
import { resolveSrv } from "node:dns/promises";
import { QuorateError } from "../../src/base/errors.ts";
import { dialHost, hostUrl } from "../../src/base/urls.ts";
import type { Config } from "../config/config.ts";
import { portOf } from "../config/flag-reader.ts";
import type { Discovery } from "../config/discovery.ts";
import { addressesOf } from "../../src/client/lookups.ts";

export interface Dns {
  resolveSrv(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>;
  /** Addresses of a host; empty if it has none. */
  addressesOf(host: string): Promise<readonly string[]>;
}

export const systemDns: Dns = {
  resolveSrv: (name) => resolveSrv(name),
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
  const suffix = service === "" ? "" : `-${service}`;
  const records = [
    `_etcd-server-ssl${suffix}._tcp.${domain}`,
    `_etcd-server${suffix}._tcp.${domain}`,
  ];
  const [secure = [], plain = []] = await Promise.all(
    records.map((each) => resolveRecord(dns, each)),
  );
  const urls = [...secure.map((to) => `https://${to}`), ...plain.map((to) => `http://${to}`)];
  if (urls.length === 0) {
    throw new QuorateError(
      "configuration",
      `--discovery-srv: found no record ${records.join(" or ")}`,
    );
  }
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

/** Returns `host:port` for each target. */
async function resolveRecord(dns: Dns, record: string): Promise<string[]> {
  try {
    const found = await dns.resolveSrv(record);
    return found.map(({ name, port }) => `${name.replace(/\.$/, "")}:${port}`);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : "";
    if (code === "ENOTFOUND" || code === "ENODATA") return [];
    throw new QuorateError("unavailable", `--discovery-srv: ${record} cannot be resolved`, error);
  }
}

/** Scheme, address and port, for each address of the URL's host. */
async function endpointsOf(text: string, dns: Dns): Promise<string[]> {
  const url = hostUrl(text);
  const addresses = await dns.addressesOf(dialHost(url.hostname));
  return [url.hostname, ...addresses].map((host) => `${url.protocol}//${host}:${portOf(url)}`);
}
