/**
 * Lists the kinds of log entries that older releases would apply differently, or not at all. Each kind has a rule, which names
 * the version of the peer protocol that introduced it. Such an entry is proposed only if every member speaks that version.
 * Members that do not speak it are rejected for as long as the log holds the entry.
 *
 * A new rule needs a new kind of command, not just a new field. An older release skips a field that it does not know, but stops
 * at a command that it does not know. So a new command also stops an older release that replays its own log, when no peer can
 * reject it.
 */
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { Links } from "../peer/links.ts";
import type { Identity } from "../storage/data-dir.ts";

/** The protocol version that a log without such entries needs. It stays 1 even if a release no longer speaks that version. */
export const FIRST_PROTOCOL = 1;

export interface EntryRule {
  /** The first version of the peer protocol whose members know the rule. */
  readonly protocol: number;
  /**
   * Returns the index of the last entry that needed the rule, or 0 if none did. Returns Infinity while any new entry may need it.
   */
  lastIndex(machine: StateMachine): number;
}

export const ENTRY_RULES: Readonly<Record<"follow" | "promotion", EntryRule>> = {
  /** A cluster follows another one, or is frozen: it rejects writes because another cluster takes over. */
  follow: {
    protocol: 2,
    lastIndex: ({ following, alarms }) =>
      following.isActive || alarms.isFrozen ? Infinity : following.record.endedIndex,
  },
  /** The promotion of a standby raises the revision. */
  promotion: { protocol: 3, lastIndex: ({ following }) => following.promotionIndex },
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
  return rule.lastIndex(machine) >= Math.max(wal.firstIndex(), 1);
}

/** The lowest version of the peer protocol with which a member can apply the log. */
export function neededProtocol(context: Pick<EntryRulesContext, "machine" | "wal">): number {
  const needed = Object.values(ENTRY_RULES).filter((rule) => logNeeds(context, rule));
  return Math.max(FIRST_PROTOCOL, ...needed.map(({ protocol }) => protocol));
}

/**
 * Returns the names of the members that do not know `rule`. A member that was never connected has the protocol version 0, which
 * means unknown. Such a member is included only if `includesUnknown` is true.
 */
export function membersWithout(
  { identity, links, machine }: Pick<EntryRulesContext, "identity" | "links" | "machine">,
  rule: EntryRule,
  includesUnknown: boolean,
): readonly string[] {
  const lacking = machine.members.list().filter(({ id }) => {
    if (id === identity.memberId) return false;
    const protocol = links.protocolOf(id as MemberId);
    return protocol === 0 ? includesUnknown : protocol < rule.protocol;
  });
  return lacking.map(({ id, name }) => name || id.toString(16));
}
