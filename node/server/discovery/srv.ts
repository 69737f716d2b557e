/**
 * Implements --discovery-srv, with which a member finds its peers, and `quorate ctl` finds its endpoints. Their URLs come from
 * the SRV records `_SERVICE._tcp.DOMAIN` and, for those with TLS, `_SERVICE-ssl._tcp.DOMAIN`.
 */
import dns from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { QuorateError } from "../../../src/base/errors.ts";

export type ResolveSrv = (
  name: string,
) => Promise<readonly { readonly name: string; readonly port: number }[]>;

export interface SrvQuery {
  readonly service: "etcd-server" | "etcd-client";
  /** The value of --discovery-srv-name; may be empty. */
  readonly suffix: string;
  readonly domain: string;
}

/**
 * Returns the URLs in the SRV records with and without TLS. As in etcd, one of the two records is enough, even if the lookup of
 * the other fails. Rejects if there is no URL.
 */
export async function urlsByDns(
  { service, suffix, domain }: SrvQuery,
  resolveSrv: ResolveSrv,
): Promise<string[]> {
  const recordEnding = `${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
  const records = { https: `_${service}-ssl${recordEnding}`, http: `_${service}${recordEnding}` };
  const failures: QuorateError[] = [];
  const found = await Promise.all(
    Object.entries(records).map(async ([scheme, record]) => {
      try {
        const targets = await resolveSrv(record);
        return targets.map(({ name, port }) => `${scheme}://${name.replace(/\.$/, "")}:${port}`);
      } catch (error) {
        const message = `--discovery-srv: ${record} cannot be resolved`;
        if (!isAbsent(error)) failures.push(new QuorateError("unavailable", message, error));
        return [];
      }
    }),
  );
  if (found.flat().length > 0) return found.flat();
  const message = `--discovery-srv: found no record ${records.https} or ${records.http}`;
  throw failures[0] ?? new QuorateError("configuration", message);
}

/** Looks up SRV records, also under the search domains, as lookups of addresses do. Node itself tries only the exact name. */
export const searchSrv: ResolveSrv = async (name) => {
  const settings = await readFile("/etc/resolv.conf", "utf8").catch(() => "");
  const errors: unknown[] = [];
  for (const candidate of namesToTry(name, settings, hostname())) {
    try {
      return await dns.resolveSrv(candidate);
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors.find((error) => !isAbsent(error)) ?? errors[0];
};

/**
 * Returns the names to look up, in the order that resolv.conf(5) prescribes. `settings` is the text of /etc/resolv.conf, and
 * `host` is the name of this machine.
 */
export function namesToTry(name: string, settings: string, host: string): string[] {
  if (name.endsWith(".")) return [name];
  // The default search domain is the part of the host name after its first dot.
  let domains = /\.(.+)/.exec(host)?.slice(1) ?? [];
  let dotsMin = 1;
  for (const line of settings.split("\n")) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    if (keyword === "search" || keyword === "domain") domains = values;
    if (keyword === "options") dotsMin = Number(/\bndots:(\d+)/.exec(line)?.[1] ?? dotsMin);
  }
  const searched = domains.filter((domain) => domain !== ".").map((domain) => `${name}.${domain}`);
  const dotCount = name.split(".").length - 1;
  const hasEnoughDots = dotCount >= dotsMin;
  return hasEnoughDots ? [name, ...searched] : [...searched, name];
}

function isAbsent(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : "";
  return code === "ENOTFOUND" || code === "ENODATA";
}
