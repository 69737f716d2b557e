/** What `npm run bench -- age` records, and the floors by which it judges that. */
import { median } from "./figures.ts";

export interface StepFigures {
  readonly minute: number;
  readonly name: string;
  /** How long each client took to renew, watch, or list after the step. */
  readonly seconds: Readonly<Record<string, number>>;
  /** `countUse` in `kubeload/age.go` has the names. */
  readonly counts: Readonly<Record<string, number>>;
}

export interface MemberFigures {
  readonly heapMiB: number;
  /** The part of the heap that holds machine code, bytecode, and the data for leaving optimized code. */
  readonly codeMiB: number;
  /** Buffers and typed arrays. */
  readonly externalMiB: number;
  readonly anonymousMiB: number;
  readonly openFiles: number;
  /** Disk space without the WAL. */
  readonly storeMiB: number;
  readonly walMiB: number;
}

/** The CPU time for one request of the probe. */
export interface Round {
  readonly membersMicroseconds: number;
  readonly clientMicroseconds: number;
}

export interface Measurement {
  readonly minute: number;
  readonly members: readonly MemberFigures[];
  readonly rounds: readonly Round[];
}

export interface AgeFigures {
  readonly steps: StepFigures[];
  /** The last one is compared with the first. */
  readonly measurements: Measurement[];
  /** Leases, watchers, events, and members, and whatever did not work again. */
  readonly lost: string[];
  /** What the run itself could not do, such as a load that ended with an error. */
  readonly errors: string[];
}

export interface Growth {
  readonly name: string;
  readonly before: number;
  readonly after: number;
  readonly max: number;
}

const RECOVERY_SECONDS_MAX = 2;
/** The records of events, ended leases, and authors use part of this allowance, since they grow up to their limits. */
const GROWTH_MAX = 1.1;
/** Space is freed in whole files, so two like moments can differ by a value file. */
const STORE_SLACK_MIB = 16;
/** The WAL keeps about four files, whose sizes follow the recent load up to 64 MiB. */
const WAL_SLACK_MIB = 256;

/**
 * The speed of a virtual machine drifts by more than the growth that is allowed. So the members' CPU time is divided by that of
 * the client, which does the same work in each round, at the same moment.
 */
function cpuRatio({ rounds }: Measurement): number {
  return median(rounds.map((round) => round.membersMicroseconds / round.clientMicroseconds));
}

/** Compiled code is no leak: V8 optimizes a rarely used function whenever it has run often enough, which can take hours. */
function dataMiB({ heapMiB, codeMiB }: MemberFigures): number {
  return heapMiB - codeMiB;
}

export function growthsOf(first: Measurement, last: Measurement): Growth[] {
  const growth = (name: string, of: (each: Measurement) => number, slack = 0): Growth => ({
    name,
    before: of(first),
    after: of(last),
    max: of(first) * GROWTH_MAX + slack,
  });
  const ofEach = (name: string, of: (member: MemberFigures) => number, slack = 0): Growth[] =>
    first.members.map((_, at) =>
      growth(`m${at}: ${name}`, ({ members }) => members.map(of)[at] ?? Number.NaN, slack),
    );
  return [
    ...ofEach("heap without code, MiB", dataMiB),
    ...ofEach(
      "heap and buffers without code, MiB",
      (member) => dataMiB(member) + member.externalMiB,
    ),
    ...ofEach("open files", ({ openFiles }) => openFiles),
    ...ofEach("store, MiB", ({ storeMiB }) => storeMiB, STORE_SLACK_MIB),
    ...ofEach("WAL, MiB", ({ walMiB }) => walMiB, WAL_SLACK_MIB),
    growth("CPU time for a request, as a ratio to the client's", cpuRatio),
  ];
}

export function slowAfter({ name, minute, seconds }: StepFigures): string[] {
  return Object.entries(seconds)
    .filter(([, took]) => took > RECOVERY_SECONDS_MAX)
    .map(([what, took]) => `minute ${minute}, after ${name}: ${what} took ${took.toFixed(1)} s`);
}

/** Returns all reasons for which the run fails. */
export function complaintsOf({ steps, measurements, lost, errors }: AgeFigures): string[] {
  const [first, ...later] = measurements;
  const last = later.at(-1);
  const grown =
    first === undefined || last === undefined
      ? ["error: there are no two measurements to compare"]
      : growthsOf(first, last)
          .filter(({ after, max }) => !(after <= max))
          .map(
            ({ name, before, after }) =>
              `grown: ${name}: ${+before.toFixed(2)} to ${+after.toFixed(2)}`,
          );
  return [
    ...lost.map((what) => `lost: ${what}`),
    ...steps.flatMap(slowAfter).map((what) => `slow: ${what}`),
    ...grown,
    ...errors.map((what) => `error: ${what}`),
  ];
}
