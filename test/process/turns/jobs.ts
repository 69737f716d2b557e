/** The writes, lists, and locks with which clients load the members. */
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import {
  compactionRequest,
  deleteRangeRequest,
  putRequest,
  type RangeRequest,
  rangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
  txnRequest,
} from "../../../src/api/gen/kv.ts";
import { leaseGrantRequest } from "../../../src/api/gen/lease.ts";
import { KV, Lease, Lock } from "../../../src/api/gen/methods.ts";
import { type Client, isRetried } from "./client.ts";
import type { Ending, Exchange } from "./line.ts";
import { Order } from "./order.ts";
import { type Job, LIST_FORMS, type ListForm, pick, SHELVES } from "./plan.ts";

export type JobOf<Kind> = Extract<Job, { kind: Kind }>;

/** What the jobs of a round share. */
export interface Stage {
  readonly isLoading: () => boolean;
  /** A steady client, for the checks. */
  readonly observer: () => Client;
  /** The revision before the load. */
  readonly firstRevision: number;
  /** Resolves when the clients that do not freeze have ended their writes to the watched keys. */
  readonly written: Promise<void>;
}

export const WATCHED = "churn/";
/** Longer than any round. */
export const LEASE_SECONDS = 3_600;
/** Keeps a fast machine from making many laps while another client pauses. */
const LAP_PAUSE_MS = 50;
const FILLER = Buffer.alloc(1_000_000, "x");
let keysMade = 0;

export function prefix(text: string): { key: Buffer; rangeEnd: Buffer } {
  return { key: Buffer.from(text), rangeEnd: Buffer.from(`${text}~`) };
}

/** A name that no call has used, so that its keys tell whether a call was applied. */
function fresh(folder: string): string {
  return `${folder}${keysMade++}/`;
}

function putOps(name: string, from: number, end: number, bytes: number): RequestOp[] {
  return Array.from({ length: end - from }, (_, at) => {
    const value = putRequest({
      key: Buffer.from(name + (from + at)),
      value: FILLER.subarray(0, bytes),
    });
    return { request: { kind: "requestPut", value } };
  });
}

/** The transactions that write `count` keys, each within the limits of a request. */
export function fillings(name: string, count: number, bytes: number): TxnRequest[] {
  const step = Math.min(128, Math.floor(FILLER.length / bytes));
  return Array.from({ length: Math.ceil(count / step) }, (_, at) =>
    txnRequest({ success: putOps(name, at * step, Math.min(count, (at + 1) * step), bytes) }),
  );
}

async function exists({ observer }: Stage, name: string): Promise<boolean> {
  const request = rangeRequest({ ...prefix(name), countOnly: true });
  return ((await observer().insist(KV.range, request))?.count ?? 0) > 0;
}

export async function repeat(
  client: Client,
  stage: Stage,
  callers: number,
  step: () => Promise<void>,
): Promise<void> {
  const caller = async (): Promise<void> => {
    while (stage.isLoading() && !client.line.isLost) await step();
  };
  await Promise.all(Array.from({ length: callers }, caller));
}

export async function put(client: Client, stage: Stage, job: JobOf<"put">): Promise<void> {
  const order = new Order(client, job.callers);
  const write = async (keys: number, bytes: number): Promise<void> => {
    const onEnds = [client.ledger.passing.begin(client.plan, keys * bytes), order.begin()];
    const isAnswered = await putOnce(client, stage, job.keys > 1 ? keys : null, bytes);
    for (const onEnd of onEnds) onEnd(isAnswered);
  };
  // The others go on while the odd write waits, so that a slow machine also has enough calls to show that it starves.
  let extraCalls = order.starvingCalls;
  const isLoading = (): boolean => stage.isLoading() || extraCalls-- > 0;
  const others = repeat(client, { ...stage, isLoading }, job.callers, () =>
    write(job.keys, job.bytes),
  );
  const { oddBytes } = job;
  if (oddBytes !== undefined) await repeat(client, stage, 1, () => write(1, oddBytes));
  extraCalls = 0;
  await others;
}

/** Makes a transaction with `txnKeys` puts, or a plain put if that is null. Returns whether the call was answered. */
export async function putOnce(
  client: Client,
  stage: Stage,
  txnKeys: number | null,
  bytes: number,
): Promise<boolean> {
  const name = fresh("put/");
  const options = { wasApplied: () => exists(stage, name) };
  const single = putRequest({ key: Buffer.from(name), value: FILLER.subarray(0, bytes) });
  const response = await (txnKeys === null
    ? client.call(KV.put, single, options)
    : client.call(KV.txn, txnRequest({ success: putOps(name, 0, txnKeys, bytes) }), options));
  return response !== null;
}

export function pace(client: Client, stage: Stage): Promise<void> {
  const request = putRequest({ key: Buffer.from("pace") });
  return repeat(client, stage, 1, async () => {
    const onEnd = client.ledger.passing.begin(client.plan, 0);
    onEnd((await client.call(KV.put, request)) !== null);
    await sleep(LAP_PAUSE_MS);
  });
}

export function list(client: Client, stage: Stage, job: JobOf<"list">): Promise<void> {
  return repeat(client, stage, job.callers, () => listOnce(client, stage, job.shelf, job.form));
}

export function browse(client: Client, stage: Stage): Promise<void> {
  const { random } = client;
  return repeat(client, stage, 1, () =>
    listOnce(client, stage, random.between(0, SHELVES.length), pick(random, LIST_FORMS)),
  );
}

export async function listOnce(
  client: Client,
  stage: Stage,
  shelf: number,
  form: ListForm,
): Promise<void> {
  const isSorted = form === "sorted" || form === "excess";
  const order = isSorted ? { sortOrder: SortOrder.descend, sortTarget: SortTarget.value } : {};
  const request = rangeRequest({ ...prefix(`shelf/${shelf}/`), ...order });
  if (form === "txn" || form === "excess") return writeAndRead(client, stage, request, form);
  const count = await (form === "stream"
    ? countStreamed(client, request)
    : client.call(KV.range, request).then((response) => response?.kvs.length));
  if (count !== undefined && count !== SHELVES[shelf]?.count)
    client.ledger.report("content", client.plan, `a list of shelf ${shelf} has ${count} keys`);
}

async function countStreamed(client: Client, request: RangeRequest): Promise<number | undefined> {
  const { ledger } = client;
  let count = 0;
  const last = await client.call(KV.rangeStream, request, {
    onResponse: ({ rangeResponse }) => (count += rangeResponse?.kvs.length ?? 0),
    // A stream reads at one revision, which a compaction can remove.
    expects: ({ text }) => ledger.compactedRevision > 0 && text.includes("has been compacted"),
  });
  return last === null ? undefined : count;
}

async function writeAndRead(
  client: Client,
  stage: Stage,
  value: RangeRequest,
  form: "txn" | "excess",
): Promise<void> {
  const name = fresh("put/");
  const read: RequestOp = { request: { kind: "requestRange", value } };
  const reads = Array.from({ length: form === "excess" ? 7 : 1 }, () => read);
  await client.call(KV.txn, txnRequest({ success: [...putOps(name, 0, 1, 10), ...reads] }), {
    wasApplied: () => exists(stage, name),
    expects: (ending) => form === "excess" && isFinal(ending),
  });
}

function isFinal(ending: Ending): boolean {
  return !isRetried(ending) && ending.code !== status.UNAVAILABLE && /applied/.test(ending.text);
}

export function churn(client: Client, stage: Stage, job: JobOf<"churn">): Promise<void> {
  const { changes } = client.ledger;
  return repeat(client, stage, 1, async () => {
    const name = fresh(WATCHED);
    let isFilled = false;
    const requests = fillings(name, job.keys, job.bytes);
    await repeat(client, { ...stage, isLoading: () => requests.length > 0 }, 3, async () => {
      const request = requests.shift() ?? txnRequest();
      const header = (await client.call(KV.txn, request))?.header ?? null;
      if (!stage.isLoading()) requests.length = 0;
      if (header === null) return;
      changes.set(header.revision, { events: request.success.length, isDelete: false });
      isFilled = true;
    });
    const request = deleteRangeRequest({ ...prefix(name), prevKv: job.prevKv });
    const wasApplied = async (): Promise<boolean> => isFilled && !(await exists(stage, name));
    const response = await client.call(KV.deleteRange, request, { wasApplied });
    if (response === null || response.deleted === 0) return;
    const { header, deleted, prevKvs } = response;
    changes.set(header?.revision ?? 0, { events: deleted, isDelete: true });
    if (job.prevKv && prevKvs.length !== deleted)
      client.ledger.report(
        "content",
        client.plan,
        `${prevKvs.length} of ${deleted} deleted values`,
      );
  });
}

/** The callers share one lock. They leave only after a release that follows the load, so that a blocked release shows. */
export async function lock(client: Client, stage: Stage, job: JobOf<"lock">): Promise<void> {
  const name = Buffer.from(fresh("lock/"));
  const waiting = new Set<Exchange>();
  let isOver = false;
  const onOpen = (exchange: Exchange): void => {
    waiting.add(exchange);
    void exchange.ended.then(() => waiting.delete(exchange));
  };
  await repeat(client, stage, job.callers, async () => {
    const lease = await client.insist(Lease.leaseGrant, leaseGrantRequest({ ttl: LEASE_SECONDS }));
    if (lease === null || isOver) return;
    const held = await client.call(Lock.lock, { name, lease: lease.id }, { onOpen });
    if (held !== null) await client.insist(Lock.unlock, { key: held.key });
    if (held !== null && !stage.isLoading()) {
      isOver = true;
      for (const exchange of waiting) exchange.cancel();
    }
    // A call without an answer may have taken the lock.
    if (held === null && !isOver) await revoke(client, lease.id);
  });
}

async function revoke(client: Client, id: bigint): Promise<void> {
  let isGone = false;
  const expects = ({ code }: Ending): boolean => (isGone = code === status.NOT_FOUND);
  while (!client.line.isLost) {
    const response = await client.call(Lease.leaseRevoke, { id }, { isKept: true, expects });
    if (response !== null || isGone) return;
  }
}

export function compact(client: Client, stage: Stage): Promise<void> {
  const { ledger } = client;
  return repeat(client, stage, 1, async () => {
    const { revision } = ledger;
    await sleep(client.random.between(500, 2_000));
    if (revision <= ledger.compactedRevision) return;
    ledger.compactedRevision = revision;
    await client.call(KV.compact, compactionRequest({ revision }));
  });
}

export function visit(client: Client, stage: Stage, job: JobOf<"visit">): Promise<void> {
  return repeat(client, stage, 1, async () => {
    const visitor = client.reconnected();
    const listed = visitor.call(KV.range, rangeRequest(prefix(`shelf/${job.shelf}/`)));
    await (client.random.chance(0.5) ? listed : sleep(client.random.between(0, 20)));
    visitor.line.close();
    await sleep(20);
  });
}
