/**
 * Parses the list of a cluster's members, which flags and boot tickets write as `name=peer-url,name=peer-url`. A member with
 * several peer URLs is listed once for each.
 */
import type { Members } from "../../../src/state-machine/members.ts";
import { throwConfigError } from "./flag.ts";
import { DEFAULT_PEER_URL, type MemberFlags } from "./flags.ts";
import { parsePeerUrl, toPlainUrl } from "./urls.ts";

/**
 * Returns the value of --initial-cluster. For a new cluster, etcd's default value counts as unset, as it does in etcd, because
 * configuration files often spell that default out.
 */
export function initialClusterText(flags: MemberFlags): string {
  const text = flags["initial-cluster"];
  const isNew = flags["initial-cluster-state"] !== "existing";
  return isNew && text === `default=${DEFAULT_PEER_URL}` ? "" : text;
}

/**
 * Returns the peer URLs by member name, in the order of the text. Throws a "configuration" error whose message begins with
 * `where`, the origin of the text: a flag, or a file and a field.
 */
export function parseInitialCluster(where: string, text: string): Map<string, string[]> {
  const members = new Map<string, string[]>();
  for (const part of text.split(",")) {
    if (part.trim() === "") continue;
    const [name, url] = splitOnce(part.trim(), "=");
    if (name === "" || url === null)
      throwConfigError(`${where}: '${part}' must be written name=peer-url`);
    members.getOrInsert(name, []).push(toPlainUrl(parsePeerUrl(where, url)));
  }
  const all = [...members.values()].flat();
  if (new Set(all).size !== all.length) {
    throwConfigError(`${where} lists the same peer URL twice: give each member its own`);
  }
  return members;
}

/**
 * Returns the names of the other members in --initial-cluster if this member has never had a peer. Its data directory was then
 * created with other settings, and the flag has no effect.
 */
export function ignoredPeers(
  config: { readonly name: string; readonly initialCluster: ReadonlyMap<string, unknown> },
  members: Pick<Members, "list" | "removed">,
): string[] {
  const wasAlwaysAlone = members.list().length === 1 && members.removed.size === 0;
  if (!wasAlwaysAlone || config.initialCluster.size < 2) return [];
  return [...config.initialCluster.keys()].filter((name) => name !== config.name);
}

function splitOnce(text: string, separator: string): readonly [string, string | null] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, null] : [text.slice(0, at), text.slice(at + separator.length)];
}
