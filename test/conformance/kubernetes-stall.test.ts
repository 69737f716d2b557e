// @needs control-plane
/** A real control plane keeps its leader, its caches, and its watches while the disk of Quorate's leader stalls. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster, Member } from "../support/cluster.ts";
import { parseMetrics, valueOf } from "../support/scrape.ts";
import { Sickness } from "../support/sickness.ts";
import { IS_TIMED, recordTiming, timedSize } from "../support/timings.ts";
import { Pki } from "../support/tls.ts";
import { percentile, until } from "../support/tools.ts";
import { PatientClient } from "./support/deployments.ts";
import { ControlPlane, TOKEN } from "../support/control-plane.ts";

/** At least this long, which is longer than a member lets a request wait. */
const STALL_MS = timedSize(60_000, 10_000);
/** The benchmark measures against the usual deadlines, which a busy machine can miss without any stall. */
const PATIENT_MANAGER = ["--leader-elect-lease-duration=90s", "--leader-elect-renew-deadline=60s"];
/** Longer than a reflector waits before it lists again for the first time. */
const SETTLING_MS = 5_000;
const WRITE_EVERY_MS = timedSize(100, 250);
const MANAGER = "kube-controller-manager";
const LEASE = `/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/${MANAGER}`;
/** Each resource has a watch cache, which watches on a connection of its own. So some of them probably use the leader. */
const COLLECTIONS = ["configmaps", "secrets", "serviceaccounts", "limitranges", "endpoints"].map(
  (resource) => `/api/v1/namespaces/default/${resource}`,
);
/** With this flag, client-go's reflector logs each list of an informer or a watch cache, whether it is streamed or not. */
const LOG_LISTS = "--vmodule=reflector=3";
const LIST = /"Listing and watching".*/g;

interface LeaseSpec {
  readonly holderIdentity?: string;
  readonly acquireTime?: string;
  readonly leaseTransitions?: number;
}

/** A watch through the API that does not resume. */
class Events {
  readonly names = new Set<string>();
  count = 0;
  isOpen = true;
  #lastMs = performance.now();
  #longestGapMs = 0;

  static async open(plane: ControlPlane, collection: string, query = ""): Promise<Events> {
    const options = { headers: { authorization: `Bearer ${TOKEN}` }, rejectUnauthorized: false };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(`${plane.url}${collection}?watch=true&${query}`, options, resolve).on("error", reject);
    });
    assert.equal(response.statusCode, 200);
    return new Events(response);
  }

  private constructor(response: IncomingMessage) {
    response.on("close", () => (this.isOpen = false));
    createInterface(response)
      .on("error", () => {})
      .on("line", (line) => {
        const { object } = JSON.parse(line) as { object: { metadata: { name?: string } } };
        this.names.add(object.metadata.name ?? "");
        this.count++;
        this.#longestGapMs = this.longestGapMs;
        this.#lastMs = performance.now();
      });
  }

  get longestGapMs(): number {
    return Math.round(Math.max(this.#longestGapMs, performance.now() - this.#lastMs));
  }
}

interface Write {
  readonly name: string;
  readonly isCreated: boolean;
  readonly ms: number;
}

/** Creates objects at a fixed rate, in each collection in turn. */
async function write(plane: ControlPlane, signal: AbortSignal): Promise<Write[]> {
  const create = async (at: number): Promise<Write> => {
    const [name, beganMs] = [`object-${at}`, performance.now()];
    const path = COLLECTIONS[at % COLLECTIONS.length] ?? "";
    const answer = await plane.call("POST", path, { metadata: { name } }).catch(() => null);
    return { name, isCreated: answer?.status === 201, ms: Math.round(performance.now() - beganMs) };
  };
  const writes: Promise<Write>[] = [];
  while (!signal.aborted) {
    writes.push(create(writes.length));
    await sleep(WRITE_EVERY_MS);
  }
  return await Promise.all(writes);
}

/** What an election or a relist would change. */
async function evidenceOf(plane: ControlPlane) {
  const client = new PatientClient(plane);
  const { spec } = (await client.do([200], "GET", LEASE)).body as { spec: LeaseSpec };
  const metrics = parseMetrics(String((await client.do([200], "GET", "/metrics")).body));
  const { samples = [] } = metrics.get("apiserver_watch_cache_initializations_total") ?? {};
  return {
    isRunning: plane.isRunning,
    tenure: [spec.holderIdentity, spec.acquireTime, spec.leaseTransitions],
    cacheInitializations: samples.reduce((sum, { value }) => sum + value, 0),
    serverLists: listsOf(plane, "kube-apiserver"),
    managerLists: listsOf(plane, MANAGER),
  };
}

function listsOf(plane: ControlPlane, program: string): number {
  return plane.logOf(program).match(LIST)?.length ?? 0;
}

async function awaitControllers(plane: ControlPlane): Promise<void> {
  let last = -1;
  const isSettled = async (): Promise<boolean> => {
    const before = last;
    last = listsOf(plane, MANAGER) + listsOf(plane, "kube-apiserver");
    const path = "/api/v1/namespaces/default/serviceaccounts/default";
    return last === before && (await plane.call("GET", path).catch(() => null))?.status === 200;
  };
  await until("the controllers work, and start no more informers", 180_000, isSettled, SETTLING_MS);
}

async function leaderOf({ members }: Cluster, pki: Pki): Promise<Member> {
  const leaders: Member[] = [];
  await until("a member leads", 30_000, async () => {
    for (const member of members) {
      const metrics = parseMetrics((await pki.get(`${member.clientUrl}/metrics`)).body);
      if (valueOf(metrics.get("etcd_server_is_leader")) === 1) leaders.push(member);
    }
    return leaders.length > 0;
  });
  return leaders.at(-1) as Member;
}

/** Waits until each collection takes writes in a row, each watch delivers them, and the Lease is renewed. */
async function awaitProgress(
  plane: ControlPlane,
  watches: readonly Events[],
  renewals: Events,
): Promise<void> {
  const renewed = renewals.count;
  let names: string[] = [];
  let count = 0;
  await until("all writes of a round succeed during the stall", 60_000, async () => {
    names = [];
    // A client takes turns among the three members, so one of these would reach the stalled one.
    for (const path of COLLECTIONS.flatMap((each) => [each, each, each])) {
      const name = `probe-${count++}`;
      const answer = await plane.call("POST", path, { metadata: { name } }).catch(() => null);
      if (answer?.status !== 201) return false;
      names.push(name);
    }
    return true;
  });
  await until("the watches get events during the stall", 60_000, () =>
    names.every((name) => watches.some((watch) => watch.names.has(name))),
  );
  await until("the Lease is renewed during the stall", 60_000, () => renewals.count > renewed);
}

async function stall(
  context: TestContext,
  plane: ControlPlane,
  sickness: Sickness,
  pki: Pki,
): Promise<void> {
  await awaitControllers(plane);
  const before = await evidenceOf(plane);
  assert.ok(before.cacheInitializations > 0 && before.serverLists > 0 && before.managerLists > 0);
  const leader = await leaderOf(sickness.cluster, pki);
  const watches = await Promise.all(COLLECTIONS.map((path) => Events.open(plane, path)));
  const renewals = await Events.open(
    plane,
    dirname(LEASE),
    `fieldSelector=metadata.name=${MANAGER}`,
  );

  const bout = sickness.begin(leader, { kind: "writes", ms: Infinity });
  const writer = new AbortController();
  const writing = write(plane, writer.signal);
  try {
    await sleep(STALL_MS);
    await awaitProgress(plane, watches, renewals);
  } catch (thrown) {
    writer.abort();
    throw thrown;
  }
  const silenceMs = Math.max(...watches.map(({ longestGapMs }) => longestGapMs));
  assert.ok(bout.hits() > 0, "the disk has stalled");
  bout.end();
  await leader.awaitHealthy().finally(() => sleep(SETTLING_MS).then(() => writer.abort()));
  const writes = await writing;
  if (IS_TIMED) await sleep(SETTLING_MS);

  const after = await evidenceOf(plane);
  const created = writes.filter(({ isCreated }) => isCreated);
  const times = writes.map(({ ms }) => ms);
  context.diagnostic(
    `${created.length} of ${writes.length} writes succeeded, ${times.filter((ms) => ms > 250).length} took over 250 ms; ` +
      `median ${percentile(times, 0.5)} ms, longest ${percentile(times, 1)} ms`,
  );
  context.diagnostic(
    `longest gap between events ${silenceMs} ms, between renewals ${renewals.longestGapMs} ms`,
  );
  context.diagnostic(JSON.stringify(after));
  assert.deepEqual(after, before);
  assert.ok(
    [renewals, ...watches].every(({ isOpen }) => isOpen),
    "no watch has ended",
  );
  recordTiming("silence of watches during a stall", silenceMs);
  recordTiming("time between renewals during a stall", renewals.longestGapMs);
  const lastFailed = writes.findLastIndex(({ isCreated }) => !isCreated);
  recordTiming("last failed write of a stall", Math.max(0, lastFailed) * WRITE_EVERY_MS);
  await until("the watches have every write", 60_000, () =>
    created.every(({ name }) => watches.some(({ names }) => names.has(name))),
  );
}

it(`a stall of the leader's disk for ${STALL_MS / 1000} s costs Kubernetes no leader election and no relist`, async (context) => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-stall-")));
  context.after(() => rmSync(pki.folder, { recursive: true }));
  await Sickness.use({ product: "quorate", members: 3, tls: pki }, async (sickness, cluster) => {
    const urls = cluster.members.map(({ clientUrl }) => clientUrl);
    const plane = await ControlPlane.start(urls, {
      flags: [
        `--etcd-cafile=${pki.path("ca.pem")}`,
        `--etcd-certfile=${pki.path("client.pem")}`,
        `--etcd-keyfile=${pki.path("client.key")}`,
        LOG_LISTS,
      ],
      managerFlags: ["--leader-elect=true", ...(IS_TIMED ? [] : PATIENT_MANAGER), LOG_LISTS],
    });
    let keep = true;
    try {
      await stall(context, plane, sickness, pki);
      keep = false;
    } finally {
      await plane.stop({ keep });
    }
  });
});
