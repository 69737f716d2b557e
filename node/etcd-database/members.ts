/** Finds out from etcd's database and WAL who its members are. */
import { MembershipChangeKind, storedMember } from "../../src/api/gen/command.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { BoltRow } from "../../src/bbolt/reader.ts";
import { type Member, Members } from "../../src/state-machine/members.ts";
import { Fields } from "./fields.ts";
import { EntryType, type EtcdEntry, type EtcdLog } from "./wal.ts";

/** Field numbers of `raftpb.ConfChange`. */
const CONF_CHANGE = { type: 2, id: 3, context: 4 } as const;
const { addVoter, addLearner, promote, remove, update } = MembershipChangeKind;
/** In the order of `raftpb.ConfChangeType`. */
const KINDS = [addVoter, remove, update, addLearner] as const;
/** No leader has this term. Its entries add the first members. */
const FIRST_TERM = 1;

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
  const first = entries.filter(({ term }) => term === FIRST_TERM);
  return lastIndex > 0 && first.length === lastIndex && snapshot?.index === lastIndex;
}

/** The members after the entry `index`, which is not before `appliedIndex`. Throws if a record is invalid. */
export function membersAt(stored: StoredMembers, log: MemberLog, index: number): Members {
  const changes = log.entries.filter(({ type }) => type === EntryType.confChange).map(changeOf);
  const present = appliedMembers(
    stored.present.map(([key, value]) => memberOf(idOf(key), value.toString())),
    log,
    changes.filter((change) => change.index <= stored.appliedIndex),
  );
  const removed = stored.removed
    .map(([key]) => storedMember({ id: idOf(key), removed: true }))
    .filter(({ id }) => !present.some((member) => member.id === id));
  const members = new Members({ put() {}, delete() {} });
  members.bootstrap([...removed, ...present]);
  for (const change of changes)
    if (change.index > stored.appliedIndex && change.index <= index) members.change(change);
  return members;
}

/**
 * Up to 3.5, etcd does not rely on the members in its database, which may lack some and have others that are long gone. So the
 * WAL decides where it can. Its later additions alone prove nothing, since they may have failed.
 */
function appliedMembers(stored: Member[], log: MemberLog, applied: readonly Change[]): Member[] {
  const base = log.snapshot !== null && log.snapshot.ids.length > 0 ? log.snapshot : null;
  if (base === null && (!log.hasAllEntries || applied.length === 0)) return stored;
  const since = applied.filter(({ index }) => index > (base?.index ?? 0));
  const first = applied.filter(({ term }) => term === FIRST_TERM).map(({ member }) => member);
  const certain = new Set(base?.ids ?? first.map(({ id }) => id));
  const ids = new Set(certain);
  for (const { kind, member } of since) {
    if (kind === remove) ids.delete(member.id);
    else ids.add(member.id);
  }
  return [...ids].flatMap((id) => {
    const member = [...stored, ...first].find((each) => each.id === id);
    return member ?? (certain.has(id) ? storedMember({ id }) : []);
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

/** The id is given, since `JSON.parse` would round it. */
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
