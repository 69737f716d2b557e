/** Makes a member of a `Sickness` fall sick, and finds out what it has concluded. */
import assert from "node:assert/strict";
import { on } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster, Member } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import type { Fault, Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, withClient } from "../support/members.ts";

export const THREE = { product: "quorate", members: 3 } as const;
/** The pauses of a busy machine cause no election here, and a test has the time to act before a member notices its stall. */
export const CALM_THREE = { ...THREE, flags: ["--election-timeout=3000", "--bcrypt-cost=4"] };
export const STALL: Fault = { kind: "writes", ms: Infinity };
export const SLOW_DISK: Fault = { kind: "writes", ms: 300 };
/** Three times as long as a verdict takes. */
export const VERDICT_MS = 3_000;

export async function stateOf(member: Member): Promise<string | undefined> {
  const { samples = [] } = (await scrape(member.clientUrl)).get("quorate_server_state") ?? {};
  return samples.find(({ value }) => value === 1)?.labels.get("state");
}

export async function awaitState(member: Member, state: string): Promise<void> {
  await until(
    `${member.name} is ${state}`,
    60_000,
    async () => (await stateOf(member).catch(String)) === state,
    100,
  );
}

export async function counterOf(member: Member, what: "forwarded" | "redirected"): Promise<number> {
  return valueOf((await scrape(member.clientUrl)).get(`quorate_server_${what}_calls_total`)) ?? NaN;
}

export async function impairmentOf(member: Member): Promise<string | null> {
  const { samples = [] } = (await scrape(member.clientUrl)).get("quorate_server_impaired") ?? {};
  return samples.find(({ value }) => value === 1)?.labels.get("cause") ?? null;
}

export async function awaitImpairment(member: Member, causes: RegExp): Promise<void> {
  await until(`${member.name} is impaired: ${causes}`, 30_000, async () =>
    // A starved member may not answer one scrape in time.
    causes.test(String(await impairmentOf(member).catch(() => "no answer"))),
  );
}

export async function readiness(member: Member): Promise<string> {
  return (await (await fetch(`${member.clientUrl}/ready`)).text()).trim();
}

export async function awaitAllReady({ members }: Cluster): Promise<void> {
  for (const member of members)
    await until(`${member.name} is ready`, 30_000, async () => (await readiness(member)) === "ok");
}

/** Gives every disk something to do, without waiting for a sick one. */
export function nudge(member: Member): void {
  const request = { key: Buffer.from("nudge"), value: Buffer.from("1") };
  withClient(member, (client) => client.call("KV/Put", request)).catch(() => {});
}

/** Also gives new members the time to learn that their peers are healthy, which nothing shows. */
export async function roles(cluster: Cluster): Promise<[Member, Member, Member]> {
  await sleep(VERDICT_MS / 2);
  const leader = await awaitLeader(cluster);
  const [one, other] = cluster.members.filter((member) => member !== leader);
  assert.ok(one !== undefined && other !== undefined);
  return [leader, one, other];
}

/** Stalls or slows the disk of `sick`, and waits until that member is impaired. */
export async function stall(sickness: Sickness, sick: Member, healthy: Member, fault = STALL) {
  const bout = sickness.begin(sick, fault);
  nudge(healthy);
  await awaitState(sick, "impaired");
  return bout;
}

/** Returns a function that resolves with the next message of the stream. */
export function readerOf(stream) {
  const messages = on(
    stream.on("error", () => {}),
    "data",
    { signal: AbortSignal.timeout(180_000) },
  );
  return async () => (await messages.next()).value[0];
}

/** Creates a watcher on a new stream. Resolves with the stream, the response that has created the watcher, and a reader. */
export async function watchAt(client, createRequest, metadata?) {
  const stream = client.open("Watch/Watch", metadata);
  const next = readerOf(stream);
  stream.write({ createRequest });
  return { stream, created: await next(), next };
}

/** Resolves with the revision of the put. */
export async function putAt(member: Member, key: string, value = Buffer.alloc(0)): Promise<number> {
  const { header } = await withClient(member, (client) =>
    client.call("KV/Put", { key: Buffer.from(key), value }),
  );
  return Number(header.revision);
}

/** Turns authentication on, and returns the request with which root logs in. */
export async function enableAuth(member: Member) {
  const root = { name: "root", password: "root's password" };
  await withClient(member, async (client) => {
    await client.call("Auth/UserAdd", root);
    await client.call("Auth/UserGrantRole", { user: "root", role: "root" });
    await client.call("Auth/AuthEnable", {});
  });
  return root;
}
