/**
 * Keeps members of older releases from applying log entries that they would apply differently, or not at all.
 *
 * Each such kind of entry has a rule, which names the version of the peer protocol that introduced it. An entry "needs" the rule
 * if only members that speak that version apply it correctly. Such an entry is not proposed while a member is known to lack the
 * version. For as long as the log holds the entry, peers that do not speak the version are rejected.
 *
 * When you add a rule, add a new kind of command for it, not just a new field. Rejecting peers does not help if a member is
 * downgraded and replays its own log. The older release would silently skip an unknown field there, but it stops at an unknown
 * command.
 */
import { FEATURES } from "../../src/base/releases.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { Links } from "../peer/links.ts";
import type { Identity } from "../storage/data-dir.ts";

/**
 * The protocol version that suffices if no entry in the log needs a rule. This is not the oldest version that this release
 * supports: it stays 1 even if support for version 1 ends.
 */
export const FIRST_PROTOCOL = 1;

export interface EntryRule {
  readonly protocol: number;
  /**
   * Returns the index of the last entry that needed the rule, or 0 if none did. Returns Infinity while any new entry may need it.
   */
  lastIndex(machine: StateMachine): number;
}

export const ENTRY_RULES: Readonly<Record<"follow" | "promotion", EntryRule>> = {
  /**
   * Needed by all entries while the cluster follows another one, or is frozen (rejects writes because another cluster takes
   * over). Afterward, the last entry that needed it is the one that ended the following.
   */
  follow: {
    ...FEATURES.follow,
    lastIndex: ({ following, alarms }) =>
      following.isActive || alarms.isFrozen ? Infinity : following.record.endedIndex,
  },
  /** Needed by the entry that promotes a standby, which raises the revision. */
  promotion: { ...FEATURES.promotion, lastIndex: ({ following }) => following.promotionIndex },
};

interface EntryRulesContext {
  readonly identity: Identity;
  readonly machine: StateMachine;
  readonly links: Links;
  readonly wal: Wal;
}

/** Whether this member's log has entries that need `rule`, or soon will. */
function logNeeds(
  { machine, wal }: Pick<EntryRulesContext, "machine" | "wal">,
  rule: EntryRule,
): boolean {
  // The lower bound of 1 keeps a `lastIndex` of 0, which means that no entry needed the rule, from counting as an entry.
  return rule.lastIndex(machine) >= Math.max(wal.firstIndex(), 1);
}

/** The lowest version of the peer protocol with which a member can apply the log. */
export function neededProtocol(context: Pick<EntryRulesContext, "machine" | "wal">): number {
  const needed = Object.values(ENTRY_RULES).filter((rule) => logNeeds(context, rule));
  return Math.max(FIRST_PROTOCOL, ...needed.map(({ protocol }) => protocol));
}

/**
 * Returns the names of the members that do not know `rule`. A member that was never connected has the protocol version 0, which
 * means unknown.
 */
export function membersWithout(
  { identity, links, machine }: Pick<EntryRulesContext, "identity" | "links" | "machine">,
  rule: EntryRule,
  unknown: "includeUnknown" | "skipUnknown",
): readonly string[] {
  const lacking = machine.members.list().filter(({ id }) => {
    if (id === identity.memberId) return false;
    const protocol = links.protocolOf(id as MemberId);
    return protocol === 0 ? unknown === "includeUnknown" : protocol < rule.protocol;
  });
  return lacking.map(({ id, name }) => name || id.toString(16));
}
