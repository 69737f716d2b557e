/** Table cells that the console's lists of leases, locks, and watchers share. */
import type { VNode } from "preact";
import { span } from "../../../../src/base/time-text.ts";
import type { ShownClient, ShownLease } from "../../../../src/reports/holders-report.ts";
import { count } from "../base/format.ts";
import { Badge, Meter } from "../base/parts.tsx";
import { linkTo } from "../base/route.ts";

const KEYS_SHOWN_MAX = 3;

/** Shows a client's address, its user, and the member that it uses. The cell is empty if none of them is known. */
export function clientCell(client: ShownClient | null | undefined): VNode | null {
  if (!client || (client.address ?? client.user ?? client.member) === null) return null;
  const { address, user, member, closedUnixMs } = client;
  return (
    <>
      <span class="key address">{address}</span>{" "}
      {closedUnixMs !== null && <Badge tone="info">disconnected</Badge>}
      <p class="muted">{[user, member && `via ${member}`].filter(Boolean).join(" ")}</p>
    </>
  );
}

/** Links to the first keys of a lease, and counts the others. `keys` may list fewer keys than `keyCount`, or none. */
export function keysCell({ keys, keyCount }: ShownLease): VNode {
  const shown = keys.slice(0, KEYS_SHOWN_MAX);
  return (
    <>
      {shown.map(({ text }) => (
        <p key={text}>
          <a class="key" href={linkTo("keys", { key: text })}>
            {text}
          </a>
        </p>
      ))}
      {keyCount === 0 && <span class="muted">None</span>}
      {keyCount > shown.length && (
        <p class="muted">
          {shown.length === 0 ? count(keyCount) : `and ${count(keyCount - shown.length)} more`}
        </p>
      )}
    </>
  );
}

export function remainingCell(lease: ShownLease | null): VNode | null {
  if (lease === null || lease.remainingSeconds === null) return null;
  const share = lease.remainingSeconds / lease.ttlSeconds;
  return (
    <>
      {seconds(lease.remainingSeconds)} <span class="muted">of {seconds(lease.ttlSeconds)}</span>
      <Meter share={share} tone={share < 0.25 ? "warning" : "ok"} />
    </>
  );
}

export function seconds(value: number): string {
  return value < 1 ? "0 s" : span(value * 1000);
}
