/**
 * sick-client.ts quorate|gateway POLL CLIENT…: the load of `kubeload/sick.go` with Quorate's client library or the JSON API. Each
 * CLIENT is a list of endpoints, and has its share of the requests, a watch, and a lease. `sick-trial.ts` explains input and
 * output.
 */
import { once } from "node:events";
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../src/client/client.ts";

const REQUEST_EVERY_MS = 20;
const TIMEOUT_MS = 5_000;
const GOOD_MS = 250;
const LEASE_SECONDS = 8;
const RECOVERY_MS = 3_000;
const KEYS = 200;
const PREFIX = "/watched/";
const VALUE = "v".repeat(4_000);

/** Neither stream is opened again unless the library does that by itself. */
interface Library {
  put(key: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  /** Each resolves once its stream is open. */
  watch(onEvent: () => void, onEnd: () => void): Promise<void>;
  keep(onEnd: () => void): Promise<void>;
}

function quorate(endpoints: string[]): Library {
  const client = new Client({ endpoints, timeoutMs: TIMEOUT_MS });
  return {
    put: (key) => client.kv.put(key, VALUE),
    get: (key) => client.kv.get(key),
    async watch(onEvent, onEnd) {
      const watch = client.watch({ prefix: PREFIX });
      await watch.started;
      void (async () => {
        for await (const _ of watch) onEvent();
      })().then(onEnd, onEnd);
    },
    async keep(onEnd) {
      (await client.leases.keep(LEASE_SECONDS)).lost.addEventListener("abort", onEnd);
    },
  };
}

/** Uses its endpoints in turn. Its streams are on the first one. */
function gateway(endpoints: string[]): Library {
  const agent = new Agent({ keepAlive: true });
  const base64 = (text: string): string => Buffer.from(text).toString("base64");
  const open = (endpoint: string | undefined, path: string, signal?: AbortSignal): ClientRequest =>
    request(`http://${endpoint}/v3/${path}`, { method: "POST", agent, ...(signal && { signal }) });
  const linesOf = async (call: ClientRequest): Promise<AsyncIterableIterator<string>> => {
    const [response] = (await once(call, "response")) as [IncomingMessage];
    call.on("error", () => {});
    if (response.statusCode !== 200) throw new Error(`status ${response.resume().statusCode}`);
    return createInterface({ input: response })[Symbol.asyncIterator]();
  };
  let turn = 0;
  const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
    const call = open(endpoints[turn++ % endpoints.length], path, AbortSignal.timeout(TIMEOUT_MS));
    const [text = ""] = await Array.fromAsync(await linesOf(call.end(JSON.stringify(body))));
    return JSON.parse(text);
  };
  return {
    put: (key) => post("kv/put", { key: base64(key), value: base64(VALUE) }),
    get: (key) => post("kv/range", { key: base64(key) }),
    async watch(onEvent, onEnd) {
      const range = { key: base64(PREFIX), range_end: base64(`${PREFIX.slice(0, -1)}0`) };
      const call = open(endpoints[0], "watch").end(JSON.stringify({ create_request: range }));
      const lines = await linesOf(call);
      void (async () => {
        for await (const line of lines) if (line.includes('"events"')) onEvent();
      })().then(onEnd, onEnd);
    },
    async keep(onEnd) {
      const { ID } = await post("lease/grant", { TTL: LEASE_SECONDS });
      void (async () => {
        for (let aliveMs = performance.now(); performance.now() - aliveMs < LEASE_SECONDS * 1000;) {
          await sleep((LEASE_SECONDS * 1000) / 4);
          const askedMs = performance.now();
          const answer = await post("lease/keepalive", { ID }).catch(() => null);
          if (JSON.stringify(answer).includes('"TTL"')) aliveMs = askedMs;
        }
      })().then(onEnd, onEnd);
    },
  };
}

const [name, poll, ...lists] = process.argv.slice(2);
const seen = {
  requests: 0,
  bad: 0,
  silenceSeconds: 0,
  watchesEnded: 0,
  leasesEnded: 0,
  flooded: 0,
};
const eventsAtMs = lists.map(() => performance.now());
let phase: "before" | "fault" | "counting" | "after" = "before";

function onEvent(at: number): void {
  const silence = phase === "before" ? 0 : (performance.now() - (eventsAtMs[at] ?? 0)) / 1000;
  seen.silenceSeconds = Math.max(seen.silenceSeconds, silence);
  eventsAtMs[at] = performance.now();
}

/** Sends requests at a fixed rate, whether or not earlier ones have been answered. */
async function load(libraries: readonly Library[]): Promise<void> {
  for (let count = 0, dueMs = performance.now(); ; count++) {
    await sleep((dueMs += REQUEST_EVERY_MS) - performance.now());
    const [lateMs, counts] = [dueMs + GOOD_MS, Number(phase === "counting")];
    const library = libraries[count % libraries.length];
    const isPut = Math.random() < 0.5;
    const key = PREFIX + (poll === "true" && !isPut ? 0 : Math.floor(Math.random() * KEYS));
    seen.requests += counts;
    seen.bad += counts;
    library?.[isPut ? "put" : "get"](key).then(
      () => (seen.bad -= performance.now() < lateMs ? counts : 0),
      () => {},
    );
  }
}

const libraries = lists.map((list) => (name === "quorate" ? quorate : gateway)(list.split(",")));
// One after the other, so that a balancer gives each client's first connection, which has its watch, to another member.
for (const [at, library] of libraries.entries())
  await library.watch(
    () => onEvent(at),
    () => seen.watchesEnded++,
  );
for (const library of libraries) await library.keep(() => seen.leasesEnded++);
void load(libraries);
await sleep(RECOVERY_MS);
console.log("ready");
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
for (const next of ["fault", "counting", "after"] as const) {
  await input.next();
  phase = next;
}
await sleep(RECOVERY_MS);
for (const at of lists.keys()) onEvent(at);
process.stdout.write(JSON.stringify(seen), () => process.exit(0));
