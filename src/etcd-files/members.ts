/**
 * Reads the members of an etcd cluster from the files of a stopped etcd, so that Quorate can adopt its data directory. etcd
 * records its members in three places, which may disagree:
 * - The database. etcd 3.6 and later start with the members in it.
 * - The v2 store, a tree of keys in the last snapshot file. etcd up to 3.5 starts with the members in it.
 * - The WAL, which has the membership changes, and the member IDs at each snapshot.
 */
import { MembershipChangeKind, storedMember } from "../api/gen/command.ts";
import { QuorateError } from "../base/errors.ts";
import type { BoltRow } from "./bbolt/pages.ts";
import { type Member, Members } from "../state-machine/members.ts";
import { Fields } from "./fields.ts";
import type { V2Store } from "./snap-file.ts";
import { EntryType, type EtcdEntry, type EtcdLog } from "./wal.ts";

/** Field numbers of `raftpb.ConfChange`. */
const CONF_CHANGE = { type: 2, id: 3, context: 4 } as const;
const { addVoter, addLearner, promote, remove, update } = MembershipChangeKind;
/** In the order of `raftpb.ConfChangeType`. */
const KINDS = [addVoter, remove, update, addLearner] as const;
/** etcd writes the entries that add the first members with this term. The first leader has a later one. */
const FIRST_TERM = 1;
/** Matches a member's path in the v2 store. Captures the folder, the ID in hexadecimal, and the file below it, if any. */
const TREE_PATH = /^\/0\/(members|removed_members)\/([0-9a-f]+)(\/\w+)?$/;

/** The buckets `members` and `members_removed`, as of the entry `appliedIndex`. */
export interface StoredMembers {
  readonly present: readonly BoltRow[];
  readonly removed: readonly BoltRow[];
  readonly appliedIndex: number;
}

export type MemberLog = Pick<EtcdLog, "entries" | "snapshot" | "hasAllEntries">;

interface Change extends EtcdEntry {
  readonly kind: number;
  readonly member: Member;
}

/** Whether the WAL is as `etcdutl snapshot restore` writes it: entries that add the members, a snapshot, and nothing else. */
export function isFreshlyRestored({ entries, lastIndex, snapshot }: EtcdLog): boolean {
  const firstTermEntries = entries.filter(({ term }) => term === FIRST_TERM);
  return lastIndex > 0 && firstTermEntries.length === lastIndex && snapshot?.index === lastIndex;
}

/**
 * Returns the members as of the entry `index`. Starts with the members in the v2 store or the database, and applies the later
 * changes in the WAL. `v2` is null for etcd 3.6 and later. In that case, `index` must not be before `stored.appliedIndex`. Throws
 * if a record is invalid.
 */
export function membersAt(
  stored: StoredMembers,
  log: MemberLog,
  v2: V2Store | null,
  index: number,
): Members {
  const changes = log.entries.filter(({ type }) => type === EntryType.confChange).map(changeOf);
  const inDatabase = stored.present.map(([key, value]) => memberOf(idOf(key), value.toString()));
  const removedIds = stored.removed.map(([key]) => idOf(key));
  const appliedChanges = changes.filter((change) => change.index <= stored.appliedIndex);
  // The members are needed only in memory, so their writes are discarded.
  const members = new Members({ put() {}, delete() {} });
  const startMembers =
    v2 === null ? correctedByWal(inDatabase, log, appliedChanges) : membersOfTree(v2);
  members.bootstrap(startMembers);

  // Whether etcd accepted another learner depends on its --max-learners flag, which is not in the files. But if the database has
  // applied the entry and does not know the learner, even as a removed member, etcd must have rejected it.
  const wasRejected = (change: Change): boolean =>
    change.kind === addLearner &&
    change.index <= stored.appliedIndex &&
    ![...removedIds, ...inDatabase.map(({ id }) => id)].includes(change.member.id);
  const startIndex = v2?.index ?? stored.appliedIndex;
  for (const change of changes) {
    const isInRange = change.index > startIndex && change.index <= index;
    if (isInRange && !wasRejected(change)) members.change(change);
  }
  // Add what else the database knows: the members' names and client URLs, and the IDs of removed members.
  for (const { id, name, clientUrls } of inDatabase)
    if (name !== "") members.publish(id, name, clientUrls);
  const removedAndAbsentIds = removedIds.filter((id) => members.get(id) === null);
  // `bootstrap` only stores the given records, so the present members stay.
  members.bootstrap(removedAndAbsentIds.map((id) => storedMember({ id, removed: true })));
  return members;
}

/**
 * Returns the members in the v2 store. Up to 3.5, etcd never reads the members in its database, so the database may lack members,
 * have extra ones, or list a voter as a learner.
 */
function membersOfTree({ values }: V2Store): Member[] {
  return [...values].flatMap(([path, json]): Member[] => {
    const [, folder, hex, file] = TREE_PATH.exec(path) ?? [];
    if (hex === undefined || file === "/attributes") return [];
    const id = BigInt(`0x${hex}`);
    if (folder === "removed_members") return [storedMember({ id, removed: true })];
    const { name, clientUrls } = memberOf(id, values.get(`/0/members/${hex}/attributes`) ?? "{}");
    return [{ ...memberOf(id, json), name, clientUrls }];
  });
}

/**
 * Returns the members for etcd 3.6 and later, as of the last entry that the database has applied. The database keeps any wrong
 * records that etcd 3.5 left in it, so the WAL decides where it can, as it does for etcd's own elections:
 * - The members of the WAL's last snapshot, or else the cluster's first members, are certain, unless a later entry removes them.
 * - A member that a later entry adds counts only if the database has it too, because the addition may have failed.
 * - A member is a voter if the WAL says so, even if the database has it as a learner.
 */
function correctedByWal(
  inDatabase: Member[],
  log: MemberLog,
  appliedChanges: readonly Change[],
): Member[] {
  // A snapshot of etcd 3.4 lists no members, and is of no use here.
  const snapshot = log.snapshot !== null && log.snapshot.ids.length > 0 ? log.snapshot : null;
  const hasAllChanges = log.hasAllEntries && appliedChanges.length > 0;
  if (snapshot === null && !hasAllChanges) return inDatabase;
  const laterChanges = appliedChanges.filter(({ index }) => index > (snapshot?.index ?? 0));
  const firstMembers = appliedChanges
    .filter(({ term }) => term === FIRST_TERM)
    .map(({ member }) => member);
  const certainIds = new Set(snapshot?.ids ?? firstMembers.map(({ id }) => id));
  const ids = new Set(certainIds);
  const voters = new Set(snapshot?.voters);
  for (const { kind, member } of laterChanges) {
    if (kind === remove) ids.delete(member.id);
    else ids.add(member.id);
    if (kind === promote) voters.add(member.id);
  }
  return [...ids].flatMap((id) => {
    const member = [...inDatabase, ...firstMembers].find((each) => each.id === id);
    if (member === undefined) return certainIds.has(id) ? storedMember({ id }) : [];
    return { ...member, isLearner: member.isLearner && !voters.has(id) };
  });
}

function changeOf(entry: EtcdEntry): Change {
  const fields = new Fields(entry.data);
  const json = fields.text(CONF_CHANGE.context) || "{}";
  const kind = KINDS[fields.number(CONF_CHANGE.type)];
  if (kind === undefined)
    throw new QuorateError("corruption", `entry ${entry.index} is an unknown change of members`);
  const { isPromote } = JSON.parse(json) as Record<string, unknown>;
  const member = memberOf(fields.id(CONF_CHANGE.id), json);
  return { ...entry, kind: isPromote === true ? promote : kind, member };
}

/** Parses a member's JSON. The ID is passed separately, because `JSON.parse` would round it. */
function memberOf(id: bigint, json: string): Member {
  const { name, peerURLs, clientURLs, isLearner } = JSON.parse(json) as Record<string, unknown>;
  const urlsOf = (urls: unknown): string[] => (Array.isArray(urls) ? urls.map(String) : []);
  return storedMember({
    id,
    name: typeof name === "string" ? name : "",
    peerUrls: urlsOf(peerURLs),
    clientUrls: urlsOf(clientURLs),
    isLearner: isLearner === true,
  });
}

function idOf(key: Buffer): bigint {
  return BigInt(`0x${key.toString()}`);
}
