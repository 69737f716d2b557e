/**
 * Adds up the sizes of keys by prefix, resource, or namespace, for the report of what fills a store. The keys come from a member,
 * a snapshot file, or a scan of etcd. Keys that belong together form a group, and the largest groups become the rows of the
 * report. Both have the type `UsageGroup`.
 *
 * Keys arrive in order, so the group of a prefix or a resource is complete when the next group begins. It is then kept only if it
 * is among the largest. So the reported rows are exact, and the other groups need no memory.
 *
 * `liveBytes` is the size of current versions, `historyBytes` that of older versions and deletions, and `writes` counts puts and
 * deletes.
 */
import {
  type UsageCount,
  usageCount,
  type UsageGroup,
  usageGroup,
  UsageGrouping,
  UsageKind,
} from "../api/gen/usage.ts";
import { fromKey, type Key, toKey } from "../base/bytes.ts";
import { parseResourceKey, REGISTRY } from "./resource-key.ts";

export const PREFIX_BYTES_MAX = 4_096;
export const ROWS_MAX = 500;
export const ROWS_DEFAULT = 20;
/** Keys that agree in this many bytes after the prefix form one group. That bounds the size of the names of groups. */
const NAME_BYTES_MAX = 256;
/** More than Kubernetes supports. Further namespaces get no row. */
const NAMESPACES_MAX = 16_384;
const LARGEST_KEYS = 10;

/** How keys are grouped into rows. */
export interface Grouping {
  /** What all counted keys begin with. */
  readonly prefix: Key;
  /** A `UsageGrouping`: by prefix, by Kubernetes resource, or by namespace. */
  readonly by: number;
  /** In a grouping by prefix: how many segments after `prefix` name a group. A segment ends with a slash. */
  readonly depth: number;
}

export function bytesOf({ liveBytes, historyBytes }: UsageGroup): number {
  return liveBytes + historyBytes;
}

/**
 * Returns the root under which kube-apiserver keeps its objects. If the prefix does not overlap with /registry/, it is assumed to
 * be kube-apiserver's `--etcd-prefix`.
 */
export function rootOf(prefix: Key): string {
  if (REGISTRY.startsWith(prefix) || prefix.startsWith(REGISTRY)) return REGISTRY;
  return prefix.endsWith("/") ? prefix : `${prefix}/`;
}

/**
 * Returns the prefix that all keys in this key's row share; null if the key is a row of its own. For example, with the prefix
 * `/app/` and a depth of 1, `/app/jobs/7` is in the row `/app/jobs/`, and `/app/config` is a row of its own. A row's name is cut
 * off `NAME_BYTES_MAX` bytes after the grouping's prefix, and the row then has all keys that begin with that name.
 *
 * Do not call this for a grouping by namespace, whose rows have no common prefix.
 */
export function rowPrefix(grouping: Grouping, key: string): string | null {
  const lengthMax = grouping.prefix.length + NAME_BYTES_MAX;
  const length = groupPrefixLength(grouping, key);
  if (length > 0 && length <= lengthMax) return key.slice(0, length);
  return key.length < lengthMax ? null : key.slice(0, lengthMax);
}

/** Returns the length of the prefix that names the key's group; 0 if the key has too few segments to be in a group. */
function groupPrefixLength({ prefix, by, depth }: Grouping, key: string): number {
  if (by === UsageGrouping.resource && key.startsWith(rootOf(prefix))) {
    const resource = parseResourceKey(key, rootOf(prefix));
    // The grouping's prefix may be longer than the resource's, as `/registry/pods/default/` is. It then names the group.
    return resource === null ? 0 : Math.max(prefix.length, resource.prefix.length);
  }
  // In a grouping by resource, keys outside of kube-apiserver's root are grouped by their first segment.
  const segments = by === UsageGrouping.prefix ? depth : 1;
  let end = prefix.length;
  for (let segmentsLeft = segments; segmentsLeft > 0; segmentsLeft--) {
    // A segment has at least one byte, so the leading slash of `/app/` does not end a segment.
    const slash = key.indexOf("/", end + 1);
    if (slash < 0) return 0;
    end = slash + 1;
  }
  return end;
}

/**
 * Whether the grouping can produce this row. A `Tally` with several groupings lists all their rows together, and this picks out
 * those of one grouping. A namespace's row fits only a grouping that covers all of /registry/.
 */
export function isRowOf(grouping: Grouping, { kind, name }: UsageGroup): boolean {
  const isNamespaceRow = kind === UsageKind.keysOfNamespace;
  if (grouping.by === UsageGrouping.namespace)
    return isNamespaceRow && REGISTRY.startsWith(grouping.prefix);
  if (isNamespaceRow) return false;
  // Group the row's name as if it were a key. A single key must stay a row of its own, and a prefix must result in itself.
  const rowName = toKey(name);
  if (!rowName.startsWith(grouping.prefix)) return false;
  const prefix = rowPrefix(grouping, rowName);
  return kind === UsageKind.singleKey ? prefix === null : prefix === rowName;
}

/** Counts keys in one or more groupings at once. */
export class Tally {
  readonly #total = usageGroup();
  readonly #groupers: readonly (PrefixRows | NamespaceRows)[];
  /** The keys with the largest current versions, which the report lists apart from the rows. Each is a group of one key. */
  readonly #largestKeys = new LargestGroups(LARGEST_KEYS);

  constructor(groupings: readonly (Grouping & { readonly limit: number })[]) {
    this.#groupers = groupings.map((grouping) => {
      const largest = new LargestGroups(grouping.limit);
      return grouping.by === UsageGrouping.namespace
        ? new NamespaceRows(rootOf(grouping.prefix), largest)
        : new PrefixRows(grouping, largest);
    });
  }

  /** Counts a key. Keys must ascend. `liveBytes` is 0 for a deleted key. */
  readonly add = (key: Key, liveBytes: number, historyBytes: number, writes: number): void => {
    addKey(this.#total, liveBytes, historyBytes, writes);
    for (const grouper of this.#groupers) {
      const group = grouper.groupOf(key);
      if (group !== null) addKey(group, liveBytes, historyBytes, writes);
    }
    if (liveBytes <= this.#largestKeys.floorBytes) return;
    const name = fromKey(key.slice(0, PREFIX_BYTES_MAX) as Key);
    this.#largestKeys.add(usageGroup({ kind: UsageKind.singleKey, name, keys: 1, liveBytes }));
  };

  /** Returns the result. Call this only once. */
  finish(): UsageCount {
    const all = this.#groupers.flatMap((grouper) => grouper.finish().trim());
    // Several groupings may produce the same row, which is listed only once.
    const rows = [...new Map(all.map((row) => [idOf(row), row])).values()].toSorted(bySize);
    return usageCount({ total: this.#total, rows, largest: this.#largestKeys.trim() });
  }
}

/**
 * Returns what is in `total`, but in none of the rows. Its `earlierBytes`, the size at an earlier count, is -1 (unknown) unless
 * it is known for the total and for every row.
 */
export function restOf(total: UsageGroup, rows: readonly UsageGroup[]): UsageGroup {
  const rest = (field: Exclude<keyof UsageGroup, "name">): number =>
    rows.reduce((left, row) => left - row[field], total[field]);
  const hasEarlier = [total, ...rows].every(({ earlierBytes }) => earlierBytes >= 0);
  return usageGroup({
    keys: rest("keys"),
    liveBytes: rest("liveBytes"),
    historyBytes: rest("historyBytes"),
    writes: rest("writes"),
    earlierBytes: hasEarlier ? rest("earlierBytes") : -1,
  });
}

/** Returns a text that identifies a group by its kind and name. */
export function idOf({ kind, name }: Pick<UsageGroup, "kind" | "name">): string {
  return `${kind}${toKey(name)}`;
}

/** Groups keys by prefix or by resource. The keys of such a group are adjacent, so only the current group is being counted. */
class PrefixRows {
  readonly #grouping: Grouping;
  readonly #largest: LargestGroups;
  /** The group that is being counted. It is reused, since there may be one for each key. */
  readonly #group = usageGroup();
  /** The prefix or the single key that names `#group`; null before the first key. */
  #name: string | null = null;

  constructor(grouping: Grouping, largest: LargestGroups) {
    this.#grouping = grouping;
    this.#largest = largest;
  }

  /** Returns the group in which to count `key`. If the key begins a new group, ends the current one first. */
  groupOf(key: Key): UsageGroup {
    const group = this.#group;
    // Only a prefix's group takes further keys. A single key's group does not, even if the next key begins with that key.
    const takesMoreKeys = group.kind === UsageKind.keysWithPrefix;
    if (takesMoreKeys && this.#name !== null && key.startsWith(this.#name)) return group;
    this.#endGroup();
    const prefix = rowPrefix(this.#grouping, key);
    this.#name = prefix ?? key;
    group.kind = prefix === null ? UsageKind.singleKey : UsageKind.keysWithPrefix;
    group.keys = group.liveBytes = group.historyBytes = group.writes = group.largestBytes = 0;
    return group;
  }

  finish(): LargestGroups {
    this.#endGroup();
    return this.#largest;
  }

  /** Keeps a copy of the current group if it may be among the largest. */
  #endGroup(): void {
    if (this.#name !== null && bytesOf(this.#group) > this.#largest.floorBytes)
      this.#largest.add({ ...this.#group, name: fromKey(this.#name as Key) });
  }
}

/** Groups keys by namespace. A namespace's keys are spread over all resources, so all groups stay in memory until the end. */
class NamespaceRows {
  readonly #root: string;
  readonly #largest: LargestGroups;
  readonly #groups = new Map<string, UsageGroup>();

  constructor(root: string, largest: LargestGroups) {
    this.#root = root;
    this.#largest = largest;
  }

  groupOf(key: Key): UsageGroup | null {
    const resource = parseResourceKey(key, this.#root);
    if (resource === null) return null;
    const namespace = (resource.namespace ?? "").slice(0, NAME_BYTES_MAX) as Key;
    const known = this.#groups.get(namespace);
    if (known !== undefined || this.#groups.size === NAMESPACES_MAX) return known ?? null;
    const group = usageGroup({ kind: UsageKind.keysOfNamespace, name: fromKey(namespace) });
    // The map's key is a copy, because a slice of a string would keep the whole key in memory.
    this.#groups.set(toKey(group.name), group);
    return group;
  }

  finish(): LargestGroups {
    for (const group of this.#groups.values()) this.#largest.add(group);
    return this.#largest;
  }
}

/** Keeps the `limit` largest groups; of equal ones, the first. */
class LargestGroups {
  readonly #limit: number;
  readonly #groups: UsageGroup[] = [];
  /** The size of the largest group that was dropped. A group of at most this size need not be added. */
  floorBytes = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Collects up to twice the limit before it trims, so that it sorts only rarely. */
  add(group: UsageGroup): void {
    if (this.#groups.push(group) > 2 * this.#limit) this.trim();
  }

  /** Drops all but the `limit` largest groups, and returns those, the largest first. */
  trim(): UsageGroup[] {
    const [dropped] = this.#groups.sort(bySize).splice(this.#limit);
    if (dropped !== undefined) this.floorBytes = Math.max(this.floorBytes, bytesOf(dropped));
    return this.#groups;
  }
}

function addKey(group: UsageGroup, liveBytes: number, historyBytes: number, writes: number): void {
  if (liveBytes > 0) group.keys++;
  if (liveBytes > group.largestBytes) group.largestBytes = liveBytes;
  group.liveBytes += liveBytes;
  group.historyBytes += historyBytes;
  group.writes += writes;
}

function bySize(a: UsageGroup, b: UsageGroup): number {
  return bytesOf(b) - bytesOf(a);
}
