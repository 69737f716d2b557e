/** One randomized run (a history) from one seed: a cluster, faults, operators, and the checks of `Judges`. */
import type { Action } from "../../../operator/cluster/model/action.ts";
import { Chaos } from "./chaos.ts";
import { startDeciding } from "./decider.ts";
import { Judges } from "./judges.ts";
import type { Weather } from "./operators.ts";
import { Sandbox } from "./sandbox.ts";
import { Supervisor } from "./supervisor.ts";
import { type Scene, type Theme, themeOf } from "./themes.ts";

const WRITE_EVERY_MS = 700;
const STRUCK_MS = 60 * 60_000;
/** Time to converge after the last fault. Most runs need less than a minute; the slowest of 800 took ten. */
const HEALED_MS = 30 * 60_000;

export interface Verdict {
  readonly seed: number;
  readonly theme: string;
  /** Violated invariants; empty if the run passed. */
  readonly breaches: readonly string[];
  readonly story: readonly string[];
  readonly passes: number;
  /** Number of operators that were killed. */
  readonly kills: number;
  readonly acknowledged: number;
}

export interface ScheduleOptions {
  readonly strokes: number;
  readonly weather?: Weather;
  /** Chosen by the seed unless given. */
  readonly theme?: Theme;
  /** Prints each action with its time. */
  readonly trace?: boolean;
}

export async function runSchedule(
  seed: number,
  { strokes, weather, trace = false, theme = themeOf(seed) }: ScheduleOptions,
): Promise<Verdict> {
  const sandbox = new Sandbox(seed);
  const random = sandbox.random.fork("schedule");
  const replicas = [1, 3, 3, 5][random.between(0, 4)] ?? 3;
  const chaos = new Chaos(sandbox, random.fork("chaos"), replicas);
  const rough = weather ?? drawWeather(random);
  const judges = new Judges(sandbox.world);
  const scene = { sandbox, judges, chaos, random: random.fork("theme") };
  sandbox.restores.onRestore = (pod, writes) => {
    judges.onRestore(pod);
    judges.goBack(writes);
  };
  sandbox.world.onForceNew = (writes) => judges.goBack(writes);
  sandbox.create({ replicas, ...theme.spec });
  let over = false;
  let struck = false;
  const surprises = (theme.surprises ?? []).map((strike) => () => strike(scene));
  sandbox.onAction = (action) => {
    if (trace) console.log(describe(sandbox, action));
    if (chaos.mayInterfere) chaos.provoke(action, surprises);
    // An alarm counts from when the judges see it, and the next reconcile begins at once.
    if (action.kind === "journal") judges.look();
  };
  theme.prepare?.(scene);
  startDeciding(scene);
  let next = 0;
  const serve = (): void => {
    judges.look();
    judges.write(next++);
    for (const action of sandbox.actions.splice(0)) {
      passes++;
      if (action.kind === "wait") judges.onWait(action);
    }
    if (!over) sandbox.time.after(WRITE_EVERY_MS, serve);
  };
  let passes = 0;
  serve();
  const two = random.chance(0.4);
  const operators = new Supervisor(sandbox, judges, rough);
  operators.start("one");
  if (two) operators.start("two");
  const others = theme.strokes.map((strike) => () => strike(scene));
  void chaos.run(strokes, others, theme.share).then(() => (struck = true));
  await sandbox.time.until("the strokes are over", STRUCK_MS, () => struck);
  const breaches = judges.breaches;
  try {
    await theme.finale?.(scene);
    chaos.heal();
    theme.tidy?.(scene);
    operators.calm();
    await sandbox.time.run(5_000);
    const healingMs = HEALED_MS + (theme.waitingMs?.(scene) ?? 0);
    await sandbox.time.until("it settles", healingMs, () => isOver(scene, theme));
    judges.sum();
  } catch (thrown) {
    breaches.push(`convergence: ${unsettled(scene, theme, thrown)}`);
  }
  over = true;
  operators.stop();
  return {
    seed,
    theme: theme.name,
    breaches,
    story: chaos.log,
    passes,
    kills: operators.kills,
    acknowledged: judges.acknowledged.length,
  };
}

/** Describes why the run did not converge: conditions, the current operation, and the last error. */
function unsettled(scene: Scene, theme: Theme, thrown: unknown): string {
  const { cluster, journal, failures } = scene.sandbox;
  const told = (cluster.status?.conditions ?? []).filter(({ type }) =>
    ["Ready", "Stalled"].includes(type),
  );
  const { type = "none", step = "" } = journal?.operation ?? {};
  return [
    thrown instanceof Error ? thrown.message : String(thrown),
    theme.missing?.(scene) ?? "",
    ...told.map(({ message }) => message),
    `operation ${type} ${step}`,
    String(failures.at(-1)),
  ].join(" / ");
}

function isOver(scene: Scene, theme: Theme): boolean {
  const { sandbox, chaos } = scene;
  return (
    sandbox.isSettled(chaos.replicas) &&
    sandbox.world.isWhole(chaos.replicas) &&
    (theme.missing?.(scene) ?? null) === null
  );
}

function describe(sandbox: Sandbox, action: Action): string {
  const at = (sandbox.time.now() / 1000).toFixed(1);
  if (action.kind !== "journal") return `${at} ${JSON.stringify(action).slice(0, 240)}`;
  const { operation, revision, size, history } = action.document;
  const last = history.at(-1);
  return `${at} journal ${revision} size ${size} ${JSON.stringify(operation)} after ${last?.type} ${last?.outcome} ${last?.message}`;
}

function drawWeather(random: {
  next(): number;
  between(from: number, end: number): number;
}): Weather {
  return {
    slow: 0.02,
    paused: random.next() < 0.5 ? 0 : 0.002,
    failing: random.next() < 0.5 ? 0 : random.next() * 0.03,
    lifetime: random.next() < 0.2 ? null : random.between(150, 1_500),
  };
}
