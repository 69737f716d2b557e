/** Implements the health checks: etcd's /health, /livez, and /readyz, and Quorate's /ready. */
import { AlarmType } from "../../../src/api/gen/maintenance.ts";
import { MEMBER_STATES } from "../../../src/api/member-states.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { HttpResponse } from "../../../src/grpc/service.ts";
import { plainQuery } from "../../../src/mvcc/range.ts";
import { toKey } from "../../../src/base/bytes.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { States } from "../../replica/consensus/states.ts";
import type { Freshness } from "../follow/freshness.ts";

const TEXT = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };
const JSON_TYPE = { "content-type": "application/json" };
const CHECK_TIMEOUT_MS = 5_000;

export interface StuckWork {
  /** What work of this member is stuck; null if none is. */
  readonly reason: string | null;
}

export interface HealthContext {
  readonly replica: Replica;
  readonly freshness: Freshness;
  readonly states: States;
}

type Check = (context: HealthContext, stuck: StuckWork) => Promise<void>;

const CHECKS: Readonly<Record<string, Check>> = {
  data_corruption: async (context) => {
    if (context.replica.machine.alarms.isRaised(AlarmType.corrupt))
      throw new Error("alarm activated: CORRUPT");
    if (context.states.own === "outvoted") throw new Error(context.states.reason);
  },
  serializable_read: (context) => readLocalStore(context.replica),
  linearizable_read: async (context) => {
    if (context.states.withheld !== null) throw new Error(context.states.withheld);
    await withinCheckTimeout(linearize(context.replica));
    await readLocalStore(context.replica);
  },
  non_learner: async (context) => {
    if (context.replica.isLearner()) throw new Error("not supported for learner");
  },
  progress: async (_context, { reason }) => {
    if (reason !== null) throw new Error(reason);
  },
  staleness: async ({ freshness }) => {
    if (freshness.error !== null) throw new Error(freshness.error.text);
  },
};

/** The checks of /livez. etcd has only `serializable_read`, which still passes while a write hangs; `progress` fails then. */
const LIVEZ: readonly string[] = ["serializable_read", "progress"];
const READYZ: readonly string[] = [
  "data_corruption",
  "serializable_read",
  "linearizable_read",
  "non_learner",
];

/**
 * GET /health fails if an alarm is raised (unless `?exclude` names it), if there is no leader, if the member must not hand out
 * its data, or if a read fails. With `?serializable=true`, only the alarms and a local read are checked.
 */
export async function health(
  context: HealthContext,
  query: URLSearchParams,
): Promise<HttpResponse> {
  const reason = await unhealthyReason(context, query);
  context.replica.stats.health.onHealth(reason === "");
  return {
    status: reason === "" ? 200 : 503,
    headers: JSON_TYPE,
    body: JSON.stringify({ health: reason === "" ? "true" : "false", reason }),
  };
}

async function unhealthyReason(context: HealthContext, query: URLSearchParams): Promise<string> {
  const { replica } = context;
  const excluded = new Set(query.getAll("exclude"));
  const names = [
    ["NOSPACE", AlarmType.nospace],
    ["CORRUPT", AlarmType.corrupt],
  ] as const;
  for (const [name, type] of names) {
    if (!excluded.has(name) && replica.machine.alarms.isRaised(type)) return `ALARM ${name}`;
  }
  const serializable = query.get("serializable") === "true";
  if (!serializable && replica.leader() === NO_MEMBER) return "RAFT NO LEADER";
  if (!serializable && context.states.withheld !== null) return context.states.withheld;
  try {
    if (!serializable) await withinCheckTimeout(linearize(replica));
    await readLocalStore(replica);
    return "";
  } catch (error) {
    return `RANGE ERROR:${QuorateError.from(error).message}`;
  }
}

/**
 * Returns the checks of /readyz: those of etcd, and `staleness` while the cluster follows another with --follow-max-staleness.
 */
function readyzChecksOf({ config, machine }: Replica): readonly string[] {
  const hasStalenessLimit =
    Number.isFinite(config.follow.maxStalenessMs) && machine.following.isActive;
  return hasStalenessLimit ? [...READYZ, "staleness"] : READYZ;
}

/**
 * GET /livez and /readyz, with `?verbose` and `?exclude=NAME`. A path such as /readyz/non_learner runs only the one check that it
 * names, which is `singleCheck`. If that is null, all checks run.
 */
export async function probes(
  context: HealthContext,
  stuck: StuckWork,
  name: "livez" | "readyz",
  singleCheck: string | null,
  query: URLSearchParams,
): Promise<HttpResponse> {
  const { replica } = context;
  const all = name === "livez" ? LIVEZ : readyzChecksOf(replica);
  if (singleCheck !== null && !all.includes(singleCheck)) {
    return { status: 404, headers: TEXT, body: "404 page not found\n" };
  }
  const excluded = new Set(query.getAll("exclude"));
  const wanted = singleCheck === null ? all : [singleCheck];
  const lines: string[] = [];
  let failed = false;
  for (const check of wanted) {
    if (excluded.has(check)) {
      lines.push(`[+]${check} excluded: ok`);
      continue;
    }
    try {
      await CHECKS[check]?.(context, stuck);
      replica.stats.health.onCheck(name, check, true);
      lines.push(`[+]${check} ok`);
    } catch (error) {
      failed = true;
      replica.stats.health.onCheck(name, check, false);
      lines.push(`[-]${check} failed: ${QuorateError.from(error).message}`);
    }
  }
  if (failed)
    return { status: 503, headers: TEXT, body: `${lines.join("\n")}\n${name} check failed\n` };
  const body = query.has("verbose") ? `${lines.join("\n")}\n${name} check passed\n` : "ok\n";
  return { status: 200, headers: TEXT, body };
}

/**
 * GET /ready tells whether clients may use this member. It asks no other member, so that a short loss of the quorum does not make
 * all members unready at once.
 */
export async function ready(context: HealthContext): Promise<HttpResponse> {
  const reason = await unreadyReason(context);
  return {
    status: reason === null ? 200 : 503,
    headers: TEXT,
    body: reason === null ? "ok\n" : `${reason}\n`,
  };
}

async function unreadyReason(context: HealthContext): Promise<string | null> {
  const { own: ownState, reason } = context.states;
  if (!MEMBER_STATES[ownState].isReady) return reason;
  try {
    await readLocalStore(context.replica);
    return null;
  } catch (error) {
    return `a read failed: ${QuorateError.from(error).message}`;
  }
}

/** Reads from this member's store, which fails if it is damaged or closed. */
async function readLocalStore(replica: Replica): Promise<void> {
  await replica.machine.store.range(plainQuery(toKey(Buffer.from("health")), null));
}

/** Rejects if `work` takes longer than CHECK_TIMEOUT_MS. Clients of health checks give up sooner than a read would time out. */
async function withinCheckTimeout(work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | null = null;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error("context deadline exceeded")), CHECK_TIMEOUT_MS);
  });
  try {
    await Promise.race([work, late]);
  } finally {
    if (timer !== null) clearTimeout(timer);
  }
}
