/** Puts a member on a disk whose calls shim.c records and fails. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Member } from "../../support/cluster.ts";
import { type Finished, run } from "../../support/tools.ts";
import { type Survival, writeDisk } from "./disk.ts";
import type { Injection } from "./faults.ts";
import { type Call, parseTrace } from "./trace.ts";

/** Offsets in `struct control` of shim.c. */
const CONTROL = { armed: 0, fired: 1, onward: 2, effect: 3, error: 4, remaining: 8, changes: 12 };
const CONTROL_TEXTS = { call: 16, file: 32, end: 256 };
const EFFECTS = { error: "\0", "short write": "s", "power cut": "p" };

/** Returns the path of the library. */
export function compileShim(folder: string): string {
  const library = join(folder, "shim.so");
  const source = join(import.meta.dirname, "shim.c");
  const options = ["-shared", "-fPIC", "-O2", "-fno-delete-null-pointer-checks"];
  execFileSync("cc", [...options, "-o", library, source, "-ldl", "-lpthread"]);
  return library;
}

export class Machine {
  readonly member: Member;
  /** The root of the disk. The data directory is below it. */
  readonly disk: string;
  /** Runs the command that follows it on this disk. */
  readonly #prefix: readonly string[];
  readonly #command: readonly string[];
  readonly #trace: string;
  readonly #control: string;
  /** The calls before those in the trace. */
  #earlier: readonly Call[] = [];

  /** `shim` is the library of `compileShim`. */
  constructor(member: Member, shim: string) {
    this.member = member;
    this.disk = `${member.dataDir}.disk`;
    this.#trace = `${member.dataDir}.trace`;
    this.#control = `${member.dataDir}.control`;
    this.#prefix = [
      "env",
      `LD_PRELOAD=${shim}`,
      `SWEEP_ROOT=${this.disk}`,
      `SWEEP_TRACE=${this.#trace}`,
      `SWEEP_CONTROL=${this.#control}`,
    ];
    this.#command = member.command = [...this.#prefix, ...member.command];
  }

  get dataDir(): string {
    return join(this.disk, "data");
  }

  /** Gives the machine a healthy disk with what is left of `history`. */
  load(history: readonly Call[], survival: Survival = "all"): void {
    rmSync(this.disk, { recursive: true, force: true });
    writeDisk(this.disk, history, survival);
    this.#earlier = history;
    writeFileSync(this.#trace, "");
    writeFileSync(this.#control, Buffer.alloc(CONTROL_TEXTS.end));
  }

  /** Starts members with another program, until the result is disposed of. */
  useProgram(command: readonly string[]): Disposable {
    this.member.command = [...this.#prefix, ...command];
    return { [Symbol.dispose]: () => void (this.member.command = this.#command) };
  }

  /** Runs a command of `quorate` to its end. */
  async run(args: readonly string[]): Promise<Finished> {
    return await run([...this.#command, ...args], { timeoutMs: 60_000 });
  }

  /** From now on calls belong to the phase, and count for `injection`. */
  arm(injection: Injection | null): void {
    if (injection !== null) {
      const { call, file, nth, fault } = injection;
      const control = Buffer.alloc(CONTROL_TEXTS.end);
      control[CONTROL.onward] = Number(fault.lasts);
      control.write(EFFECTS[fault.effect], CONTROL.effect);
      control.writeInt32LE(fault.errno, CONTROL.error);
      control.writeInt32LE(nth, CONTROL.remaining);
      control.write(call, CONTROL_TEXTS.call);
      control.write(file, CONTROL_TEXTS.file);
      writeFileSync(this.#control, control, { flag: "r+" });
    }
    writeFileSync(this.#control, Uint8Array.of(1), { flag: "r+" });
  }

  get hasFired(): boolean {
    return readFileSync(this.#control)[CONTROL.fired] === 1;
  }

  /** Grows with every call that changes the disk. */
  get changes(): number {
    return readFileSync(this.#control).readInt32LE(CONTROL.changes);
  }

  /** The calls since `load`. */
  calls(): Call[] {
    return parseTrace(readFileSync(this.#trace));
  }

  /** All calls that have made the disk what it is. Only valid if `load` has lost nothing. */
  history(calls: readonly Call[] = this.calls()): Call[] {
    return [...this.#earlier, ...calls];
  }
}
