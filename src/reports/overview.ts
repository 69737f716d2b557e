/**
 * Reports the present state of the members. A caller that polls the report can compute the write rate and the growth of the
 * store.
 */
import type { Client } from "../client/client.ts";
import { byName, type ListedMember, type ReachedMember, surveyMembers } from "./members.ts";
import { idText, printable, type Report } from "./report.ts";

export interface MemberStatus {
  readonly version: string;
  readonly revision: number;
  readonly term: number;
  readonly appliedIndex: number;
  /**
   * The number of entries that the most advanced member has applied and this one has not. It includes entries that were applied
   * between the two members' answers.
   */
  readonly lag: number;
  readonly storeBytes: number;
  readonly usedBytes: number;
  /** 0 if the member does not report it. */
  readonly quotaBytes: number;
  /** How long it took to answer. */
  readonly answerMs: number;
  /** The member's alarms, and an error if it has no leader. */
  readonly errors: readonly string[];
}

export interface MemberOverview {
  readonly id: string;
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly role: "leader" | "follower" | "learner" | "unreachable";
  /** Null if the member cannot be reached. */
  readonly status: MemberStatus | null;
  /** Why the member cannot be reached; null if it can. */
  readonly reason: string | null;
}

export interface Overview extends Report {
  readonly unixMs: number;
  /** Null if no member has answered. */
  readonly clusterId: string | null;
  /** Sorted by name. */
  readonly members: readonly MemberOverview[];
}

export async function readOverview(client: Client): Promise<Overview> {
  const unixMs = Date.now();
  const { reached, unreached } = await surveyMembers(client);
  const newestTerm = Math.max(...reached.map(({ status }) => status.raftTerm));
  const newestIndex = Math.max(...reached.map(({ status }) => status.raftAppliedIndex));
  const roleOf = ({ id, isLearner, status }: ReachedMember): MemberOverview["role"] => {
    if (isLearner) return "learner";
    // A member of an older term may still believe that it leads.
    return status.leader === id && status.raftTerm === newestTerm ? "leader" : "follower";
  };
  const members: MemberOverview[] = [
    ...reached.map((member) => ({
      ...namesOf(member),
      role: roleOf(member),
      status: statusOf(member, newestIndex),
      reason: null,
    })),
    ...unreached.map((member) => ({
      ...namesOf(member),
      role: "unreachable" as const,
      status: null,
      reason: member.reason,
    })),
  ];
  const clusterId = reached[0]?.status.header?.clusterId;
  return {
    unixMs,
    clusterId: clusterId === undefined ? null : idText(clusterId),
    members: members.toSorted(byName),
    gaps: [],
  };
}

function namesOf(member: ListedMember): Pick<MemberOverview, "id" | "name" | "clientUrls"> {
  const { id, label, clientUrls } = member;
  return { id: idText(id), name: label, clientUrls: clientUrls.map(printable) };
}

function statusOf({ status, statusMs }: ReachedMember, newestIndex: number): MemberStatus {
  return {
    version: printable(status.version),
    revision: status.header?.revision ?? 0,
    term: status.raftTerm,
    appliedIndex: status.raftAppliedIndex,
    lag: newestIndex - status.raftAppliedIndex,
    storeBytes: status.dbSize,
    usedBytes: status.dbSizeInUse,
    quotaBytes: Math.max(0, status.dbSizeQuota),
    answerMs: statusMs,
    errors: status.errors.map(printable),
  };
}
