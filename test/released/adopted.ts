/**
 * One member that has adopted etcd's directory, with the authors of its keys and with the events that later releases have added.
 * Only the recording needs etcd.
 */
import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EventFile } from "../../node/recorder/event-file.ts";
import type { EventRecord, NewEvent } from "../../node/recorder/event-record.ts";
import { FailingClients } from "../../node/recorder/failing-clients.ts";
import { type Shares, TurnEvents } from "../../node/recorder/turn-events.ts";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { FAILING, TURNED_AWAY } from "../../src/api/client-failures.ts";
import { eventsRequest, type MemberEvent, memberEvent } from "../../src/api/gen/events.ts";
import { Events } from "../../src/api/gen/methods.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import { commandOf, freePorts, Member } from "../support/cluster.ts";
import { succeed, until } from "../support/tools.ts";
import { type State, stateOf } from "./copies.ts";
import { type Place, pack, startAll } from "./programs.ts";
import { PATIENT } from "../support/patient.ts";

export const LEASE = 7004n;
/** It has one version from etcd, and then one from each of `AUTHORS`. */
export const KEY = "config";
export const AUTHORS = ["ann", "root", "ann"] as const;
const ANN = { user: "ann", address: "192.0.2.1" };

/** Their causes take TLS, more members, damage, or lost history, so the recording appends them with the release's own writer. */
const RARE_EVENTS: readonly NewEvent[] = [
  { kind: "slowCalls", cause: "apply", count: 3, allCalls: 40, method: "KV/Put", user: "ann" },
  { kind: "rejectedConnections", cause: "clientTls", address: "192.0.2.1", reason: "expired" },
  { kind: "peerUnreachable", cause: "rejecting", peer: 0xa1n, reason: "another cluster" },
  { kind: "noLeader", cause: "impaired", formerLeader: 0xa1n, term: 2 },
  { kind: "following", cause: "outrun" },
  { kind: "secondWriter", cause: "writes" },
  { kind: "backlog", cause: "proposals", bytes: 950, limitBytes: 1_000 },
  { kind: "invalidTlsFiles", cause: "peer" },
  { kind: "damageFound", cause: "" },
  { kind: "stuckClient", cause: "futureRevision", address: "192.0.2.1", user: "ann", count: 90 },
  { kind: "failedCalls", cause: "gaveUpWaiting", count: 2, method: "Lock/Lock", user: "ann" },
  { kind: "failedCalls", cause: TURNED_AWAY, count: 4, address: "192.0.2.1", reason: "no TLS" },
  { kind: "memberChanged", cause: "removedWhileDown", peer: 0xa1n, ...ANN },
  { kind: "compacted", cause: "", count: 2, revision: 3, ...ANN },
  { kind: "expiringCertificate", cause: "", count: 5, totalMs: 86_400_000, ...ANN },
];

export type StoredEvent = Readonly<Record<string, string>>;

export interface Adopted {
  readonly state: State;
  /** As etcd has chosen them. */
  readonly ids: readonly string[];
  readonly events: readonly StoredEvent[];
}

export async function heirPlace(): Promise<Place> {
  const [port = 0] = await freePorts(1);
  const flags = ["--bcrypt-cost=4", "--snapshot-catchup-entries=1"];
  return { name: "heir", port, peerUrl: "http://127.61.79.31:2380", flags };
}

export function clientAs(name: string, { port }: Place): Client {
  const user = { name, password: `of ${name}` };
  return new Client({ endpoints: [`127.0.0.1:${port}`], user, ...PATIENT });
}

export async function idsOf(client: Client): Promise<string[]> {
  const { header } = await client.call(Events.list, eventsRequest({ vitalsOnly: true }), "local");
  return [header?.clusterId, header?.memberId].map(String);
}

/** The events that cannot change any more, with each field that is set. */
export async function wholeEventsOf(client: Client): Promise<StoredEvent[]> {
  const { events } = await client.call(Events.list, eventsRequest(), "local");
  return events
    .filter(({ isOngoing }) => !isOngoing)
    .map((event) => Object.entries(event).map(([name, value]) => [name, String(value)] as const))
    .map((fields) => fields.filter(([, text]) => !["", "0", "false"].includes(text)))
    .map((fields) => Object.fromEntries(fields));
}

async function fillEtcd(folder: string, place: Place): Promise<void> {
  const { name, port, peerUrl } = place;
  const etcd = new Member(name, folder, [port, new URL(peerUrl).host], commandOf("etcd"));
  etcd.start(`${name}=${peerUrl}`, "new", ["--bcrypt-cost=4"]);
  try {
    await etcd.awaitHealthy();
    await using client = new Client({ endpoints: [etcd.endpoint], ...PATIENT });
    await client.kv.put(KEY, "from etcd");
    await client.leases.grant(1_000_000, { id: LEASE });
    await client.kv.put("session", "alive", { lease: LEASE });
    for (const user of ["root", "ann"]) {
      await client.auth.addRole(user);
      await client.auth.addUser(user, `of ${user}`);
      await client.auth.grantRole(user, user);
    }
    await client.auth.grantPermission("ann", "write", KEY);
    await client.auth.enable();
  } finally {
    await etcd.stop("SIGTERM");
  }
}

/** The events that take a lasting overload or a long series of failures, as the release's own detectors fill them in. */
function eventsOfClients(): MemberEvent[] {
  const events: MemberEvent[] = [];
  const episode = (fields: NewEvent): MemberEvent => {
    const event = memberEvent(fields);
    events.push(event);
    return event;
  };
  let nowMs = 0;
  const turns = new TurnEvents({ episode });
  const failing = new FailingClients({ episode } as unknown as EventRecord, () => nowMs);
  const caller = { remoteAddress: "192.0.2.1:4000", path: "/etcdserverpb.KV/Put" };
  const failure = {
    cause: TURNED_AWAY,
    method: "",
    address: "192.0.2.1",
    user: "",
    reason: "no TLS",
  };
  for (const atMs of [0, FAILING.forMs]) {
    nowMs = atMs;
    turns.tick({ log: { caller, items: 50, part: 0.9 } } as unknown as Shares);
    failing.onConnectionsFailed(failure, 2);
  }
  failing.flush();
  return events;
}

async function appendRareEvents({ eventsPath }: DataDir): Promise<void> {
  const file = new EventFile(eventsPath);
  const { sequence, unixMs } = (await file.read()).at(-1) ?? assert.fail("there are no events");
  await file.append(
    [...RARE_EVENTS, ...eventsOfClients()].map((event, at) =>
      memberEvent({ ...event, sequence: sequence + 1 + at, unixMs }),
    ),
  );
}

export async function recordAdopted(folder: string, target: string): Promise<void> {
  const place = await heirPlace();
  const dataDir = new DataDir(join(folder, place.name), null);
  const wal = join(dataDir.member, "wal");
  await fillEtcd(folder, place);
  let member = await startAll(folder, [place]);
  try {
    await using root = clientAs("root", place);
    for (const name of AUTHORS) {
      await using author = clientAs(name, place);
      await author.kv.put(KEY, `from ${name}`);
    }
    // Once the log has released these entries, only the file `authors` knows their users. The filler never reaches the store.
    const [oldest = ""] = readdirSync(wal).toSorted();
    const filler = op.put("filler", Buffer.alloc(1_000_000));
    for (let at = 0; at < 10; at++)
      await root.kv.txn().if(compare.missing(KEY)).do(filler).commit();
    await member.stop();
    await appendRareEvents(dataDir);
    member = await startAll(folder, [place]);
    await until("the log is released", PATIENT.timeoutMs, () => !readdirSync(wal).includes(oldest));
    const adopted: Adopted = {
      state: await stateOf(root),
      ids: await idsOf(root),
      events: await wholeEventsOf(root),
    };
    writeFileSync(join(target, "adopted.json"), `${JSON.stringify(adopted)}\n`);
  } finally {
    await member.stop();
  }
  // etcd reserves 64 MB for each file of its WAL.
  await succeed(["find", wal, "-type", "f", "-exec", "fallocate", "--dig-holes", "{}", ";"]);
  pack(folder, [place.name], join(target, "adopted.tar.gz"));
}
