/** `--discovery-srv`: the endpoints come from SRV records. */
import { searchSrv, urlsByDns } from "../../server/discovery/srv.ts";
import type { Globals } from "./globals.ts";

/** Returns the endpoints in the SRV records. As in etcdctl, falls back to --endpoints if none of the records may be used. */
export async function discoverEndpoints(
  flags: Globals,
  warn: (line: string) => void,
): Promise<string[]> {
  const [domain, suffix] = [flags["discovery-srv"], flags["discovery-srv-name"]];
  const found = await urlsByDns({ service: "etcd-client", suffix, domain }, searchSrv);
  const usable = found.filter((url) => flags["insecure-discovery"] || url.startsWith("https:"));
  for (const url of found)
    if (!usable.includes(url)) warn(`ignoring discovered insecure endpoint "${url}"`);
  return usable.length > 0 ? usable : flags.endpoints;
}
