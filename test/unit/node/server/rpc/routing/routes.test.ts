/**
 * Sends each kind of call, from each kind of client, through the router of a member in each state. `routes.txt` has the outcomes.
 * After an intended change, run this file with `--test-update-snapshots`, and read the difference.
 */
import { join } from "node:path";
import { it } from "node:test";
import { Routing } from "../../../../../../node/server/rpc/routing/routing.ts";
import { ForwardedCall } from "../../../../../../node/server/rpc/forward/forwarded-call.ts";
import { ReadFloor } from "../../../../../../node/server/rpc/forward/read-floor.ts";
import { RestartGate } from "../../../../../../node/replica/upkeep/restart-gate.ts";
import { buildRouter } from "../../../../../../node/server/rpc/router.ts";
import { MemoryAccount } from "../../../../../../src/base/memory-account.ts";
import { StreamWatchdog } from "../../../../../../node/server/rpc/routing/stream-watchdog.ts";
import { API_ERRORS } from "../../../../../../src/api/api-errors.ts";
import {
  encodePutRequest,
  encodeRangeRequest,
  putRequest,
  rangeRequest,
} from "../../../../../../src/api/gen/kv.ts";
import {
  Auth,
  KV,
  Lease,
  Lock,
  Maintenance,
  Watch,
} from "../../../../../../src/api/gen/methods.ts";
import { forwardHead } from "../../../../../../src/api/gen/peer.ts";
import { REDIRECT_HEADER, REDIRECTED } from "../../../../../../src/api/impairments.ts";
import { MEMBER_STATES } from "../../../../../../src/api/member-states.ts";
import { NO_MEMBER } from "../../../../../../src/raft/types.ts";
import { fakeContext } from "../../../../../support/fake-context.ts";

const PEER = 2n;
const NOTHING = Buffer.alloc(0);
const get = (key, more = {}) =>
  Buffer.from(encodeRangeRequest(rangeRequest({ key: Buffer.from(key), ...more })));

const CALLS = {
  put: [KV.put, NOTHING],
  get: [KV.range, get("small")],
  serializable: [KV.range, get("small", { serializable: true })],
  "large get": [KV.range, get("large")],
  "large prev": [
    KV.put,
    Buffer.from(encodePutRequest(putRequest({ key: Buffer.from("large"), prevKv: true }))),
  ],
  "health get": [KV.range, get("health")],
  login: [Auth.authenticate, NOTHING],
  watch: [Watch.watch],
  renewals: [Lease.leaseKeepAlive],
  lock: [Lock.lock, NOTHING],
  status: [Maintenance.status, NOTHING],
  snapshot: [Maintenance.snapshot],
};

const GO = { "user-agent": "grpc-go/1.84.0", "client-api-version": "3.7" };
const CLIENTS = {
  plain: {},
  "plain+leader": { hasleader: "true" },
  go: GO,
  "go+leader": { ...GO, hasleader: "true" },
  now: { [REDIRECT_HEADER]: "now" },
  later: { [REDIRECT_HEADER]: "later" },
  never: { [REDIRECT_HEADER]: "never" },
  peer: null,
};

/** The state of the member, followed by its circumstances. */
const SITUATIONS = [
  ...Object.keys(MEMBER_STATES).map((state) => [state]),
  ["starting", "crashed"],
  ["starting", "crashed", "no leader"],
  ["behind", "crashed"],
  ["leaderless", "crashed"],
  ["leaderless", "crashed", "overdue"],
  ["impaired", "stalled"],
  ["impaired", "stalled", "no forwarding peer"],
  ["impaired", "stalled", "TLS only for clients"],
  ["impaired", "no forwarding peer"],
  ["impaired", "no leader"],
  ["impaired", "no leader", "no forwarding peer"],
  ["impaired", "lost forwarding peer"],
  ["impaired", "below floor"],
  ["serving", "below floor"],
  ["leaderless", "below floor"],
  ["leaderless", "below floor", "no quorum"],
  ["impaired", "stalled", "TLS only for clients", "token"],
  ["slow", "stalled"],
  ["slow", "no CPU"],
];

const OUTCOMES = {
  [REDIRECTED]: "redirect",
  [API_ERRORS.noLeader.text]: "noLeader",
  [API_ERRORS.notSupportedForLearner.text]: "learner",
  "the reason": "unavailable",
};

/** Stops a call where its handler would begin. */
class Served extends Error {}

function memberIn([own, ...circumstances], report) {
  const has = (circumstance) => circumstances.includes(circumstance);
  const calls = has("no forwarding peer") ? "steer" : MEMBER_STATES[own].calls;
  const serve = () => {
    report("serve");
    throw new Served();
  };
  const withheld = calls === "withhold" ? "the reason" : null;
  const forward = () => report("forward");
  const impairment = { impaired: "disk", slow: "network", cutOff: "network" }[own] ?? null;
  const member = fakeContext({
    diskIdentity: { isVerified: true, problem: own === "outvoted" ? null : withheld },
    authenticator: { scheme: { kind: "simple" } },
    config: {
      electionMs: has("overdue") ? 0 : 1e9,
      listenClientUrls: has("TLS only for clients") ? [new URL("https://member")] : [],
      listenClientHttpUrls: [],
    },
    forwarder: { unary: forward, stream: forward, fixedStream: forward },
    memory: { requests: new MemoryAccount(Infinity) },
    health: {
      impairment: has("no CPU") ? "process" : impairment,
      isStalled: has("stalled"),
    },
    observers: { emit: serve },
    identity: {},
    isLearner: () => own === "learner",
    leader: () => (has("no leader") || ["leaderless", "cutOff"].includes(own) ? NO_MEMBER : PEER),
    links: { routeTo: () => ({ url: "http://peer" }) },
    logger: { warn() {} },
    loop: { applied: 1, applyBacklog: 0 },
    machine: {
      appliedIndex: 1,
      alarms: { isCorrupt: () => false },
      members: { isRemoved: () => false },
      store: {
        revision: 1,
        keysIn: (key) => [key].values(),
        sizeOf: (key) => (key === "large" ? 1_000_000 : 1),
      },
      get auth() {
        return serve();
      },
    },
    paths: { isDoubted: () => has("lost forwarding peer") },
    states: {
      own,
      calls,
      keepsUp: own !== "behind" && !has("stalled"),
      lacksQuorum: has("no quorum"),
      forwardingPeer: calls === "forward" ? PEER : null,
      reason: "the reason",
      withheld,
    },
    successor: { isPending: false },
    wal: { lastIndex: () => 2 },
    watch: { open: (sink) => sink.isShadow ?? serve() },
  });
  const lastRun = { mayBeBehind: has("crashed"), onCaughtUp() {} };
  member.restartGate = new RestartGate(member, { lastRun, hardState: { commit: 1 } });
  member.restartGate.onCycle();
  member.floor = new ReadFloor(member);
  if (has("below floor")) member.floor.raise(2, 0);
  member.routing = new Routing(member);
  return member;
}

function outcomeOf(situation, [{ path }, request], headers) {
  const outcomes = [];
  const report = (outcome) => void outcomes.push(outcome);
  const member = memberIn(situation, report);
  const contexts = new Proxy({}, { get: () => member });
  const method = buildRouter(contexts, member.routing, new StreamWatchdog()).get(path);
  const call =
    headers === null
      ? new ForwardedCall({}, forwardHead({ path }))
      : {
          path,
          remoteAddress: "client:1",
          header: (name) =>
            name === "token" && situation.includes("token") ? "secret" : headers[name],
          refuse: () => report("refuse"),
        };
  call.end = (_status, text) => report(OUTCOMES[text] ?? text);
  try {
    if (method.kind === "unary") method.handle(call, request);
    else method.open(call);
  } catch (error) {
    if (!(error instanceof Served)) throw error;
  }
  return outcomes[0] ?? "hold";
}

const lineOf = (cells) => `  ${cells.map((cell) => cell.padEnd(14)).join("")}`.trimEnd();

it("each call takes the recorded route", (test) => {
  const lines = [
    "A call that is served for every client is left out.",
    lineOf(["", ...Object.keys(CLIENTS)]),
  ];
  for (const situation of SITUATIONS) {
    lines.push(situation.join(", "));
    for (const [name, call] of Object.entries(CALLS)) {
      const outcomes = Object.values(CLIENTS).map((headers) => outcomeOf(situation, call, headers));
      if (outcomes.some((outcome) => outcome !== "serve")) lines.push(lineOf([name, ...outcomes]));
    }
  }
  test.assert.fileSnapshot(`${lines.join("\n")}\n`, join(import.meta.dirname, "routes.txt"), {
    serializers: [String],
  });
});
