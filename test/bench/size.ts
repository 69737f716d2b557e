/**
 * More data than memory: the load of Kubernetes on one member with mutual TLS, a restart, a new member's catch-up under writes, a
 * backup, and a restore. One product runs at a time. It needs root, and twice the size of the data on disk.
 */
import { writeFileSync } from "node:fs";
import type { Pki } from "../support/tls.ts";
import { type Bar, RESTORES } from "./bars.ts";
import { Figures, type Side, SIDES } from "./figures.ts";
import { LOAD, rowOf, SizeTrial, TIMES, type TrialOptions } from "./size-trial.ts";

const RATE: Bar = { floor: 1.3, goal: 3 };
const TIME: Bar = { floor: 1, isCost: true, isRelative: true };
/** More than the machine has. */
const UNLIMITED_MIB = 1024 * 1024;

/** The defaults of a trial, and its bars. */
interface Store {
  readonly keys: number;
  readonly valueKiB: string;
  readonly only: string;
  readonly isEtcdLimited: boolean;
  readonly bars: readonly (readonly [row: string, Bar])[];
}

function copiesOf(keys: number, valueKiB: string, bars: Store["bars"]): Store {
  return { keys, valueKiB, only: "catch-up|restore|copy", isEtcdLimited: false, bars };
}

const STORES: Readonly<Record<string, Store>> = {
  pods: {
    keys: 600_000,
    valueKiB: "2,10",
    only: "",
    isEtcdLimited: true,
    bars: [
      ...LOAD.map((phase) => [rowOf(phase), RATE] as const),
      ...Object.values(TIMES).map((row) => [row, TIME] as const),
    ],
  },
  large: copiesOf(375_000, "8,8", [
    [
      TIMES.catchUp,
      {
        ...TIME,
        floor: 1.5,
        goal: 0.5,
        reason:
          "the learner is new, so V8 is still compiling its code, and no other cost stands out",
      },
    ],
    [
      TIMES.restore,
      {
        ...TIME,
        floor: 1.5,
        goal: 0.5,
        reason: "most of the time is waiting for the disk, and Quorate also verifies each record",
      },
    ],
  ]),
  small: copiesOf(3_000_000, "0.1,0.1", [
    [TIMES.catchUp, { ...TIME, floor: 2, goal: 1 }],
    [TIMES.restore, { ...TIME, floor: 12, goal: 2, reason: RESTORES }],
    [TIMES.restoreAndStart, { ...TIME, floor: 1.5, goal: 0.5, reason: RESTORES }],
  ]),
};

export interface SizeOptions {
  readonly sides: Readonly<Record<Side, string>>;
  readonly store?: string;
  readonly keys?: string;
  readonly "write-mb"?: string;
  readonly "value-kib"?: string;
  readonly "memory-mib"?: string;
  readonly seconds?: string;
  readonly only: string;
  readonly json?: string;
  readonly tls: Pki;
  readonly interrupted: AbortSignal;
}

/** Prints the tables, and returns the complaints. A step that only the second side fails to finish is none. */
export async function compareSize(given: SizeOptions): Promise<string[]> {
  const complaints: string[] = [];
  for (const name of given.store?.split(",") ?? Object.keys(STORES)) {
    const store = STORES[name];
    if (store === undefined) return [`--store must be among ${Object.keys(STORES).join(", ")}`];
    complaints.push(...(await compareStore(name, store, given)));
  }
  return complaints;
}

async function compareStore(name: string, store: Store, given: SizeOptions): Promise<string[]> {
  const { sides, tls, interrupted } = given;
  const limitMiB = Number(given["memory-mib"] ?? 1024);
  const options: TrialOptions = {
    keys: Number(given.keys ?? store.keys),
    valueKiB: given["value-kib"] ?? store.valueKiB,
    memoryMiB: (product) => (product === "etcd" && !store.isEtcdLimited ? UNLIMITED_MIB : limitMiB),
    writeBytes: Number(given["write-mb"] ?? 0) * 1e6,
    seconds: Number(given.seconds ?? 240),
    only: new RegExp(given.only || store.only),
    tls,
    interrupted,
  };
  const bars = new Map(store.bars);
  const figures = new Figures(sides, bars);
  const failures: Record<Side, string[]> = { a: [], b: [] };
  for (const side of SIDES.filter((each) => sides[each] !== "none")) {
    for (const [row, reason] of await SizeTrial.run(figures, side, options))
      failures[side].push(`${sides[side]}, ${row}: ${reason}`);
  }
  // Only the rows that both sides have can be compared.
  for (const row of bars.keys()) if (Number.isNaN(figures.figureOf(row))) bars.delete(row);
  const values = `${options.valueKiB.replace(",", " to ")} KiB`;
  const whom = store.isEtcdLimited ? "" : ", except for etcd";
  console.log(`\n${options.keys} keys of ${values} under a memory limit of ${limitMiB} MiB${whom}`);
  console.log(`\n${figures.tables()}\n`);
  for (const failure of [...failures.a, ...failures.b]) console.log(`- ${failure}`);
  if (given.json !== undefined)
    writeFileSync(
      given.json.replace(/(\.json)?$/, `-${name}$1`),
      JSON.stringify({ size: figures, failures }, null, 1),
    );
  return [
    ...failures.a,
    ...figures.missedFloors().map((row) => `floor missed in size, ${name}: ${row}`),
  ];
}
