/** Builds the programs that jobs need, and then runs the jobs side by side. */
import { availableParallelism } from "node:os";
import { type Command, execute } from "./execute.ts";
import { isPatient, PROGRAMS } from "./needs.ts";
import type { PlannedJob } from "./plan.ts";
import type { Summary } from "./summary.ts";

/** One job more than there are processors, since members often wait for each other. */
const SLOTS = availableParallelism() + 1;
const KUBERNETES_SLOTS = 2;
const SETUP_SECONDS = 3000;
const E2E = "test/kubernetes/here";

function commandOf({ name, path, env, needs, seconds }: PlannedJob): Command {
  const limit = Math.max(900, 4 * seconds);
  const options = [
    "--test-reporter=./test/support/runner/reporter.ts",
    "--test-global-setup=./test/support/runner/time-limit.ts",
  ];
  const prefix = needs.includes("kubernetes") ? [E2E, "--run"] : [];
  return {
    name,
    words: [...prefix, process.execPath, "--test", ...options, path],
    env: {
      TEST_FULL: "1",
      TEST_NEEDS: needs.join(","),
      TEST_FILE_SECONDS: String(limit),
      ...env,
    },
    // The file's own limit comes first, because it names the test that hangs.
    limitSeconds: limit + 60,
    // node:test also passes a file that has no tests, exits early, or fails a test that is marked as to do.
    lastWords: /^ok +\S+\.test\.ts: \d+ passed, \d+ ms$/m,
  };
}

export class Schedule {
  readonly #summary: Summary;
  readonly #signal: AbortSignal;
  /** Longest first, so that no long job runs alone at the end. */
  readonly #jobs: readonly PlannedJob[];

  constructor(jobs: readonly PlannedJob[], summary: Summary, signal: AbortSignal) {
    this.#summary = summary;
    this.#signal = signal;
    this.#jobs = jobs.toSorted((a, b) => b.seconds - a.seconds);
  }

  /** Runs a command that is not a job. Resolves with whether it passed. */
  step(...words: readonly string[]): Promise<boolean> {
    return this.#run({ name: words.join(" "), words, limitSeconds: SETUP_SECONDS });
  }

  /** Pods and the members of other tests would make each other time out, so only patient jobs run beside Kubernetes. */
  async runJobs(checks: readonly string[]): Promise<void> {
    // The compiler keeps all processors busy, so jobs beside it would gain nothing, and could time out.
    for (const group of Object.keys(PROGRAMS))
      if (this.#jobs.some(({ needs }) => needs.includes(group)))
        await this.step("test/support/cluster/build", group);
    const lanes = Object.groupBy(
      this.#jobs,
      ({ needs }) => ["kubernetes", "quiet"].find((need) => needs.includes(need)) ?? "others",
    );
    const { kubernetes = [], quiet = [], others = [] } = lanes;
    let hasCluster = true;
    const onKubernetes = this.#onKubernetes(kubernetes).finally(() => (hasCluster = false));
    for (const check of checks) await this.step(...check.split(" "));
    const fill = async (slot: number): Promise<void> => {
      if (slot >= KUBERNETES_SLOTS) await this.#work(others, (job) => hasCluster && isPatient(job));
      await onKubernetes;
      await this.#work(others);
    };
    await Promise.all(Array.from({ length: SLOTS }, (_, slot) => fill(slot)));
    // The disk can stall for minutes after a job with kubelets, which would spoil the timings of the next job.
    await this.#work(quiet, ({ needs }) => !needs.includes("kubelets"));
    await this.#work(quiet);
  }

  async #run(command: Command): Promise<boolean> {
    if (this.#signal.aborted) return false;
    return this.#summary.add(await execute(command, this.#signal));
  }

  /** Takes jobs from the queue until it has none that may run. */
  async #work(
    queue: PlannedJob[],
    mayRun: (job: PlannedJob) => boolean = () => true,
  ): Promise<void> {
    for (let job = queue.find(mayRun); job !== undefined; job = queue.find(mayRun)) {
      queue.splice(queue.indexOf(job), 1);
      await this.#run(commandOf(job));
    }
  }

  async #onKubernetes(jobs: PlannedJob[]): Promise<void> {
    if (jobs.length === 0 || this.#signal.aborted) return;
    if (await this.step(E2E, "--up", ...jobs.map(({ path }) => path))) await this.#work(jobs);
    // This runs after an interruption too.
    const down = "test/support/cluster/down";
    this.#summary.add(await execute({ name: down, words: [down], limitSeconds: 300 }));
  }
}
