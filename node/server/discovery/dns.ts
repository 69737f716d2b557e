/**
 * Implements --discovery-srv, with which a new member finds the initial cluster in DNS. The SRV records are
 * `_etcd-server._tcp.DOMAIN` and, for members with TLS, `_etcd-server-ssl._tcp.DOMAIN`.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Config } from "../../base/config/config.ts";
import type { Discovery } from "../../base/config/discovery.ts";
import { comparePlaces, type Resolve, resolveHost } from "./same-place.ts";
import { type ResolveSrv, searchSrv, urlsByDns } from "./srv.ts";

export interface Dns {
  readonly resolveSrv: ResolveSrv;
  readonly addressesOf: Resolve;
}

export const systemDns: Dns = { resolveSrv: searchSrv, addressesOf: resolveHost };

export interface FoundMembers {
  /**
   * Peer URLs by member name. SRV records contain no names, so every other member is listed under its URL. It gets its real name
   * when it starts.
   */
  readonly members: ReadonlyMap<string, readonly string[]>;
  /** The peer URLs of this member, as the records have them. */
  readonly own: readonly string[];
}

/** Returns the members that the SRV records list. Rejects with "configuration" if no record points to this member. */
export async function findByDns(
  { name, advertisePeerUrls }: Pick<Config, "name" | "advertisePeerUrls">,
  { domain, service }: Extract<Discovery, { kind: "dns" }>,
  dns: Dns,
): Promise<FoundMembers> {
  const urls = await urlsByDns({ service: "etcd-server", suffix: service, domain }, dns.resolveSrv);
  const own: string[] = [];
  const members = new Map<string, readonly string[]>();
  for (const url of urls) {
    // A record may name this member by another host name that resolves to the same address.
    const comparisons = advertisePeerUrls.map((advertised) =>
      comparePlaces(url, advertised, dns.addressesOf),
    );
    if ((await Promise.all(comparisons)).includes("same")) own.push(url);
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
