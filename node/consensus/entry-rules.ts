/**
 * Entries that older releases would apply differently, or not at all. Such an entry is proposed only if every member speaks the
 * peer protocol that brought its rule, and members that do not are rejected for as long as the log holds it.
 *
 * A new rule needs a new kind of command. An older release skips a field that it does not know, but stops at a command that it
 * does not know, also in its own log, where no peer can protect it.
 */
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { Links } from "../peer/links.ts";
import type { Identity } from "../storage/data-dir.ts";

/** What a log without such entries needs, even once a release no longer speaks that protocol. */
export const FIRST_PROTOCOL = 1;

export interface EntryRule {
  /** The first version of the peer protocol whose members know the rule. */
  readonly protocol: number;
  /** The index of the last entry that needed the rule; 0 if none did, Infinity while any new entry may. */
  lastIndex(machine: StateMachine): number;
}

export const ENTRY_RULES: Readonly<Record<"follow" | "promotion", EntryRule>> = {
  /** A cluster follows another one, or is frozen because another one takes over. */
  follow: {
    protocol: 2,
    lastIndex: ({ following, alarms }) =>
      following.isActive || alarms.isFrozen ? Infinity : following.record.endedIndex,
  },
  /** A promotion raises the revision. */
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

/** The names of the members that do not know `rule`. With `isCertain`, a member that was never connected is one of them. */
export function membersWithout(
  { identity, links, machine }: Pick<EntryRulesContext, "identity" | "links" | "machine">,
  rule: EntryRule,
  isCertain: boolean,
): readonly string[] {
  const lacking = machine.members.list().filter(({ id }) => {
    if (id === identity.memberId) return false;
    const protocol = links.protocolOf(id as MemberId);
    return protocol === 0 ? isCertain : protocol < rule.protocol;
  });
  return lacking.map(({ id, name }) => name || id.toString(16));
}
