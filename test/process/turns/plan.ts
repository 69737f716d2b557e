/** Turns a seed into the budgets, the clients, and the sickness of one round. */
import { Prng } from "../../../src/base/prng.ts";
import { PART_BYTES } from "../../../src/mvcc/row-fields.ts";
import type { Halt, Speeds } from "./line.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** The shortest load. */
export const LOAD_MS = 5_000;
/** The most that the open requests or responses of one job add up to, which keeps a round short. */
const JOB_BYTES_MAX = 24 * MIB;
/** Beyond this many callers, further jobs stay small. Otherwise this process would be what all calls wait for. */
const CALLERS_MAX = 2_500;
/** Linux tells a sender of room once a third of the socket's buffer is free. On loopback, that buffer grows to 4 MiB. */
const SOCKET_STEP_BYTES = 1.5 * MIB;

/** Keys that are written once, for the lists. */
export const SHELVES = [
  { count: 20, bytes: 500 },
  { count: 200, bytes: 2_000 },
  { count: 30, bytes: 100_000 },
  { count: 6, bytes: 1_000_000 },
  { count: 4_500, bytes: 900 },
] as const;

export type Job =
  /** With more than one key, each call is a transaction. With `oddBytes`, one more caller writes a value of that size. */
  | { kind: "put"; callers: number; keys: number; bytes: number; oddBytes?: number }
  /** "txn" also writes. So does "excess", whose sorted reads pass the documented limit of a response. */
  | { kind: "list"; callers: number; shelf: number; form: ListForm }
  /** Fills a prefix and deletes it, again and again. */
  | { kind: "churn"; keys: number; bytes: number; prevKv: boolean }
  /** Watches all that `churn` writes. */
  | { kind: "watch"; watchers: number; options: WatchOptions }
  | { kind: "lock"; callers: number }
  | { kind: "compact" }
  /** Makes one list after another, each of any shelf and form. */
  | { kind: "browse" }
  /** Puts one small value after another. See passing.ts. */
  | { kind: "pace" }
  /** Makes lists and larger writes while only slow clients are at work. See bystander.ts. */
  | { kind: "bystand" }
  /** Lists on a new connection each time, and often closes it before the response. */
  | { kind: "visit"; shelf: number };

export const LIST_FORMS = ["range", "sorted", "stream", "txn"] as const;
export type ListForm = (typeof LIST_FORMS)[number] | "excess";

export function formsOf(isJson: boolean): ListForm[] {
  return LIST_FORMS.filter((form) => !isJson || form !== "stream");
}

interface WatchOptions {
  prevKv: boolean;
  fragment: boolean;
  onlyDeletes: boolean;
  fromStart: boolean;
}

export type Conduct =
  | { kind: "steady" }
  /** Has a slow link until the load ends, and never stops. */
  | { kind: "slow"; speeds: Speeds }
  /** Stops often, for less than a second. */
  | { kind: "pauses"; halt: Halt }
  /** Cancels this share of its calls. */
  | { kind: "cancels"; share: number }
  /** Stops until the other clients are done, and then continues or disconnects. */
  | { kind: "freezes"; halt: Halt; afterMs: number; returns: boolean };

export interface ClientPlan {
  name: string;
  /** 0 is the first leader. */
  member: number;
  host: string;
  /** The receive window of a gRPC stream. Null for a client of the JSON API. */
  windowBytes: number | null;
  /** Whether its gRPC requests are compressed. */
  usesGzip: boolean;
  /** A stream of renewals and a watch stream, which have sent this much before the load. */
  session: { sentBytes: number; isBusy: boolean } | null;
  startMs: number;
  conduct: Conduct;
  jobs: Job[];
}

export interface SicknessPlan {
  member: number;
  /** The delay of each write to the disk. */
  delay: number | "stall";
  /** Null if the load waits until the member is impaired. */
  fromMs: number | null;
  untilMs: number;
}

export interface Plan {
  seed: number;
  proposalBytes: number;
  responseBytes: number;
  /** How long a member waits for a client that has stopped. */
  patienceSeconds: number;
  sickness: SicknessPlan | null;
  clients: ClientPlan[];
}

export function isSlow({ conduct }: ClientPlan): boolean {
  return conduct.kind === "slow";
}

/** Each response keeps the part that is being sent and the next one, however slow its client is. A part has whole keys. */
export function doSlowPartsFillBudget({ clients, responseBytes }: Plan): boolean {
  let bytes = 0;
  for (const job of clients.filter(isSlow).flatMap(({ jobs }) => jobs))
    if (job.kind === "list")
      bytes += job.callers * 2 * Math.max(PART_BYTES, SHELVES[job.shelf]?.bytes ?? 0);
  return bytes > responseBytes / 2;
}

export function pick<T>(random: Prng, choices: readonly T[]): T {
  return choices[random.between(0, choices.length)] as T;
}

/**
 * A round leaves out some kinds of jobs and of conduct, and has most of its clients at one member. An even mix of everything
 * would rarely put enough pressure on any one account.
 */
export function planRound(seed: number): Plan {
  const random = new Prng(seed);
  const crowded = random.between(0, 3);
  const kinds = Array.from({ length: random.between(1, 4) }, () => pick(random, KINDS));
  const mix = { kinds, conducts: CONDUCTS.filter(() => random.chance(0.6)) };
  const clients = Array.from({ length: pick(random, [3, 5, 8, 12]) }, (_, at) => {
    const member = random.chance(0.8) ? crowded : random.between(0, 3);
    return planClient(random.fork(`client ${at}`), at, member, mix);
  });
  limitCallers(clients);
  const add = (job: Job, fields: Partial<ClientPlan> = {}): void => {
    const client = planClient(random.fork(job.kind), clients.length, crowded, mix);
    clients.push({ ...client, conduct: { kind: "steady" }, jobs: [job], ...fields });
  };
  if (random.chance(0.2)) add({ kind: "compact" });
  // Heavy clients mostly cancel calls that still wait. This one also cancels those that are served at once.
  add({ kind: "browse" }, { conduct: { kind: "cancels", share: 0.9 }, windowBytes: MIB });
  // Light clients on hosts of their own show whether the others leave them their turns.
  const light = pick(random, [
    { callers: 8, bytes: 5_000 },
    { callers: 6, bytes: 8_000 },
  ]);
  add({ kind: "pace" }, { host: "127.0.0.98", windowBytes: MIB, startMs: 0 });
  add({ kind: "put", keys: 1, ...light }, { host: "127.0.0.99", windowBytes: MIB });
  const sickness: SicknessPlan = {
    member: random.chance(0.8) ? crowded : random.between(0, 3),
    delay: pick(random, ["stall", "stall", "stall", 400] as const),
    fromMs: random.chance(0.75) ? null : random.between(0, 1_500),
    untilMs: random.between(LOAD_MS - 1_500, LOAD_MS + 4_000),
  };
  // One connection with writes of very different sizes shows whether they keep their order.
  if (random.chance(0.6)) {
    const [callers, bytes] = [random.between(50, 350), pick(random, [20, 1_000, 3_500])];
    const oddBytes = pick(random, ODD_BYTES);
    add({ kind: "put", keys: 1, callers, bytes, oddBytes }, { windowBytes: MIB });
  }
  // Others wait for a frozen client until the member's patience ends.
  const mayBePatient = clients.every(({ conduct }) => conduct.kind !== "freezes");
  const patienceSeconds = mayBePatient && random.chance(0.7) ? 20 : 2;
  const groups = pick(random, [0, 1, 1, 2, 2]);
  for (let group = 1; group <= groups; group++) {
    const slow = planSlowClient(random.fork(`slow ${group}`), crowded, patienceSeconds);
    const isOneHost = random.chance(0.25);
    for (let at = pick(random, [1, 2, 4, 8]); at > 0; at--) {
      const host = `127.0.${group}.${isOneHost ? 1 : at}`;
      clients.push({ ...slow, name: `c${clients.length}`, host });
    }
  }
  if (clients.some(({ jobs }) => jobs.some(({ kind }) => kind === "watch")))
    add(planJob(random, "churn", false));
  if (groups > 0) {
    const plain = { usesGzip: false, session: null };
    add({ kind: "bystand" }, { ...plain, host: "127.0.0.96", windowBytes: MIB });
    add({ kind: "bystand" }, { ...plain, host: "127.0.0.97", windowBytes: null });
  }
  return {
    seed,
    proposalBytes: pick(random, [1, 1, 2, 4]) * MIB,
    responseBytes: pick(random, [1, 2, 4, 8, 32]) * MIB,
    patienceSeconds,
    sickness: random.chance(0.5) ? sickness : null,
    clients,
  };
}

function limitCallers(clients: readonly ClientPlan[]): void {
  let left = CALLERS_MAX;
  for (const job of clients.flatMap(({ jobs }) => jobs)) {
    if (!("callers" in job)) continue;
    job.callers = Math.min(job.callers, Math.max(left, 20));
    left -= job.callers;
  }
}

const KINDS = [
  "put",
  "put",
  "put",
  "list",
  "list",
  "list",
  "watch",
  "watch",
  "watch",
  "churn",
  "lock",
] as const;
const ODD_BYTES = [8_000, 100_000] as const;
const SLOW_KINDS = ["put", "put", "put", "list", "list", "list", "list", "watch"] as const;
const CONDUCTS = ["pauses", "cancels", "freezes"] as const;

interface Mix {
  readonly kinds: readonly Job["kind"][];
  readonly conducts: readonly (typeof CONDUCTS)[number][];
}

function planConduct(
  random: Prng,
  kind: Exclude<Conduct["kind"], "slow">,
  jobs: readonly Job[],
): Conduct {
  const isSending = jobs.some((job) => job.kind !== "watch");
  const halt = pick<Halt>(random, ["process", isSending ? "sending" : "reading", "reading"]);
  switch (kind) {
    case "steady":
      return { kind };
    case "pauses":
      return { kind, halt };
    case "cancels":
      return { kind, share: pick(random, [0.2, 0.6, 0.9]) };
    case "freezes":
      return { kind, halt, afterMs: random.between(0, LOAD_MS / 2), returns: random.chance(0.7) };
  }
}

function planClient(random: Prng, at: number, member: number, mix: Mix): ClientPlan {
  const isJson = random.chance(0.2);
  const usesGzip = !isJson && random.chance(0.2);
  const jobs = Array.from({ length: pick(random, [1, 1, 1, 2]) }, () =>
    planJob(random, random.chance(0.05) ? "visit" : pick(random, mix.kinds), isJson, usesGzip),
  );
  const conduct = planConduct(random, pick(random, ["steady", ...mix.conducts] as const), jobs);
  const session = { sentBytes: pick(random, [0, 6_000, 20_000]), isBusy: random.chance(0.5) };
  return {
    name: `c${at}`,
    member,
    host: `127.0.0.${random.chance(0.2) ? 2 : 10 + at}`,
    windowBytes: isJson ? null : pick(random, [64 * KIB, MIB, 16 * MIB]),
    usesGzip,
    session: !isJson && random.chance(0.6) ? session : null,
    startMs: random.between(0, LOAD_MS / 4),
    conduct,
    jobs,
  };
}

/** Its calls are large enough to take many seconds on a slow link. */
function planSlowJob(
  random: Prng,
  kind: (typeof SLOW_KINDS)[number],
  isJson: boolean,
  callers: number,
): Job {
  if (kind === "watch") return planJob(random, kind, isJson);
  if (kind === "put") return { kind, callers, keys: 1, bytes: pick(random, [300_000, 1_000_000]) };
  const form = pick(random, ["range", ...formsOf(isJson)] as const);
  return { kind, callers, form, shelf: pick(random, [2, 3, 4, 4]) };
}

function planSlowClient(random: Prng, member: number, patienceSeconds: number): ClientPlan {
  const kind = pick(random, SLOW_KINDS);
  // A reader can be really slow only with a small window: see `stepBytes`.
  const isJson = random.chance(kind === "put" ? 0.5 : 0.2);
  const grpcWindowBytes = random.chance(0.7) ? 64 * KIB : pick(random, [MIB, 16 * MIB]);
  const windowBytes = isJson ? null : grpcWindowBytes;
  const callers = pick(random, [1, 1, 4]);
  // A member sees a reader's progress only in steps: when a stream's window is returned, or when the socket has room again.
  const stepBytes = Math.min(SOCKET_STEP_BYTES, (callers * (windowBytes ?? Infinity)) / 4);
  const speeds = {
    sending: pick(random, [25_000, 100_000]),
    reading: Math.max(pick(random, [200_000, 400_000]), (4 * stepBytes) / patienceSeconds),
  };
  return {
    name: "",
    member,
    host: "",
    windowBytes,
    usesGzip: false,
    session: null,
    startMs: 0,
    conduct: { kind: "slow", speeds },
    jobs: [planSlowJob(random, kind, isJson, callers)],
  };
}

function planJob(random: Prng, kind: Job["kind"], isJson: boolean, usesGzip: boolean = false): Job {
  const callersFor = (bytes: number, choices: readonly number[]): number => {
    const most = isJson ? Math.min(40, JOB_BYTES_MAX / 2 / bytes) : JOB_BYTES_MAX / bytes;
    return Math.ceil(Math.min(pick(random, choices), most));
  };
  const shelf = random.between(0, SHELVES.length);
  switch (kind) {
    case "put": {
      const bytes = pick(random, [20, 1_000, 3_500, 3_500, 10_000, 100_000, 1_000_000]);
      const keys = bytes <= 10_000 && random.chance(0.25) ? pick(random, [8, 128]) : 1;
      // Compressed requests are small on the wire, so a client can have more of them under way.
      const callBytes = (keys * (bytes + 300)) / (usesGzip ? 4 : 1);
      const job = {
        kind,
        keys,
        bytes,
        callers: callersFor(callBytes, [1, 30, 600, 2_000]),
      };
      return random.chance(0.6) ? { ...job, oddBytes: pick(random, ODD_BYTES) } : job;
    }
    case "list": {
      if (!isJson && random.chance(0.04)) return { kind, shelf: 3, form: "excess", callers: 1 };
      const { count, bytes } = SHELVES[shelf] ?? SHELVES[0];
      const form = pick(random, formsOf(isJson));
      return { kind, shelf, form, callers: callersFor(count * bytes, [1, 4, 20, 100]) };
    }
    case "churn": {
      // A revision is large from 4 MiB or 4,096 keys on. Some fit into the smallest response budget, and some into none.
      const bytes = pick(random, [500, 20_000, 20_000, 200_000]);
      const totalBytes = pick(random, [300_000, 4_400_000, 4_400_000, 4_400_000, 9_000_000]);
      const keys = Math.min(5_000, Math.ceil(totalBytes / bytes));
      return { kind, keys, bytes, prevKv: random.chance(0.5) };
    }
    case "watch": {
      const options = {
        prevKv: random.chance(0.85),
        fragment: random.chance(0.5),
        onlyDeletes: random.chance(0.5),
        fromStart: random.chance(0.3),
      };
      return { kind, watchers: isJson ? 1 : pick(random, [1, 1, 3]), options };
    }
    case "lock":
      return { kind, callers: callersFor(1, [2, 20, 200, 1_200]) };
    case "visit":
      return { kind, shelf };
    case "browse":
    case "bystand":
    case "compact":
    case "pace":
      return { kind };
  }
}
