/** Finds what a member still holds when its clients have nothing open: bytes in its accounts, and objects of closed calls. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Member } from "../../support/cluster.ts";
import { readHeap } from "../../support/heap.ts";
import { scrape } from "../../support/scrape.ts";
import type { Ledger } from "./ledger.ts";

/** A member has this long to give up what belongs to closed calls. */
const RELEASE_MS = 15_000;
/** The classes whose objects belong to a call or a stream. */
const OF_CALLS = /(Call|Stream|Exchange|Request|Reply|Watcher|Trail)$|^Relay/;
const OF_CONNECTIONS = /^closed socket$/;
/** Members make calls of their own, and some fields keep the last object that they were used for. */
const SPARE_OBJECTS = 4;
/** The links between the members always have streams, whose headers count in `peer-requests`. */
const LINK_HEADER_BYTES = 2_048;

export type Census = ReadonlyMap<string, number>;

export async function takeCensus(member: Member): Promise<Census> {
  const census = new Map((await readHeap(member)) as [string, number][]);
  // The links between the members always have streams.
  assert.ok(census.has("Stream"), "the census does not find the server's classes by their names");
  return census;
}

async function usedAccounts(member: Member): Promise<string[]> {
  const samples = (await scrape(member.httpUrl)).get("quorate_budget_used_bytes")?.samples ?? [];
  assert.ok(samples.length > 0, "the member reports no accounts");
  return samples
    .map(({ labels, value }) => ({ budget: labels.get("budget") ?? "", value }))
    .filter(({ budget, value }) => value !== 0 && !/-cache$|^store-buffer$/.test(budget))
    .filter(({ budget, value }) => budget !== "peer-requests" || value > LINK_HEADER_BYTES)
    .map(({ budget, value }) => `${value} bytes of ${budget}`);
}

async function extraObjects(member: Member, before: Census, classes: RegExp): Promise<string[]> {
  return [...(await takeCensus(member))]
    .map(([name, count]) => ({ name, extra: count - (before.get(name) ?? 0) }))
    .filter(({ name, extra }) => classes.test(name) && extra > SPARE_OBJECTS)
    .map(({ name, extra }) => `${extra} of ${name}`);
}

/** Returns what `find` still finds after `RELEASE_MS`. Only the pauses count, because a census blocks the member. */
async function lasting(find: () => Promise<string[]>): Promise<string[]> {
  let leftMs = RELEASE_MS;
  for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, 3_000)) {
    const found = await find();
    if (found.length === 0 || leftMs <= 0) return found;
    await sleep(pauseMs);
    leftMs -= pauseMs;
  }
}

/** The clients' connections must still be open, since their end would free the streams that they have kept. */
export async function checkCalls(member: Member, before: Census, ledger: Ledger): Promise<void> {
  const [accounts, objects] = await Promise.all([
    lasting(() => usedAccounts(member)),
    lasting(() => extraObjects(member, before, OF_CALLS)),
  ]);
  if (accounts.length > 0)
    ledger.report("accounts", null, `${member.name} counts ${accounts.join(", ")}`);
  if (objects.length > 0) ledger.report("leak", null, `${member.name} keeps ${objects.join(", ")}`);
}

export async function checkConnections(
  member: Member,
  before: Census,
  ledger: Ledger,
): Promise<void> {
  const objects = await lasting(() => extraObjects(member, before, OF_CONNECTIONS));
  if (objects.length > 0) ledger.report("leak", null, `${member.name} keeps ${objects.join(", ")}`);
}
