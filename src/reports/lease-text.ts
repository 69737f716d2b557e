/** Says in sentences why a lease has ended, for the report of ended leases (leases.ts). */
import { span } from "../base/time-text.ts";
import type { EndedLease, ShownClient } from "./holders-report.ts";

type End = Omit<EndedLease, "text">;

/** `alice@10.0.0.7:51234`, or as much of it as is known. */
export function clientText(client: ShownClient | null): string {
  return [client?.user ?? null, client?.address ?? null].filter((part) => part !== null).join("@");
}

export function explainEnd(end: End): string {
  return [causeOf(end), lastActivityOf(end)].filter((sentence) => sentence !== "").join(" ");
}

function causeOf(end: End): string {
  const ttl = span(end.ttlSeconds * 1000);
  const outage = `for ${span(end.outageMs ?? 0)} of the ${ttl} that the client had to renew it`;
  const member = end.faultyMember ?? "A member";
  const revokedAfterward =
    end.revoker === null ? "" : ` Then it was revoked${byClient(end.revoker)}.`;
  switch (end.reason) {
    case "revoked":
      return `Revoked${byClient(end.revoker)}.`;
    case "neverRenewed":
      return `Expired after ${ttl}: no client tried to renew it.`;
    case "clientSilent":
      return `Expired after ${ttl}: the client stopped renewing it without closing its connection. The cluster was healthy.`;
    case "disconnected":
      return `Expired after ${ttl}: the client's connection closed ${timeBeforeEnd(end, end.holder?.closedUnixMs ?? end.endedUnixMs)}, and no renewal followed.`;
    case "rejected":
      return `Expired after ${ttl}: a renewal was rejected, because the client's token was invalid or its user lacked the permission.`;
    case "leaderLost":
      return `${member} had no leader ${outage}.${revokedAfterward}`;
    case "serverSlow":
      return `${member} was too slow to answer ${outage}.${revokedAfterward}`;
    case "memberLost":
      return `${member} was down or cut off ${outage}, and the client did not renew it through another member.${revokedAfterward}`;
    case "unknown":
      return end.holder === null
        ? `Expired after ${ttl}. Its client is unknown, because the lease had not been renewed since the leader's process started.`
        : `Expired after ${ttl}. Its client is unknown, because the member to which it was connected did not report it.`;
  }
}

/** Returns a sentence about the last renewal, or else about the grant. Returns "" if neither is known. */
function lastActivityOf(end: End): string {
  const { holder, grantedUnixMs, renewedUnixMs } = end;
  const client = clientText(holder);
  const through = holder === null || holder.member === null ? "" : ` through ${holder.member}`;
  if (renewedUnixMs !== null)
    return `Last renewed ${timeBeforeEnd(end, renewedUnixMs)}${byClient(holder)}${through}.`;
  if (grantedUnixMs === null) return "";
  return `Granted ${timeBeforeEnd(end, grantedUnixMs)}${client === "" ? "" : ` to ${client}`}${through}.`;
}

function byClient(client: ShownClient | null): string {
  const text = clientText(client);
  return text === "" ? "" : ` by ${text}`;
}

function timeBeforeEnd({ endedUnixMs }: End, unixMs: number): string {
  return `${span(endedUnixMs - unixMs)} earlier`;
}
