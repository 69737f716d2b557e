/**
 * A simulated machine: a disk, an address, clocks, and at most one process, which can be killed or stopped between any two
 * events. A process that has ended runs no more code, since everything that it waits for belongs to it.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import { Disk } from "./disk.ts";
import { fileSystemOf, type FileSystem } from "./file-system.ts";
import type { Bind, Host } from "./network.ts";
import { ProcessEnded, type ProcessOwner, processOf } from "./process.ts";
import type { World } from "./world.ts";

/** The wall clock at the start of a run: 1 January 2026. */
export const EPOCH_MS = 1_767_225_600_000;

/** A planned event that can be canceled. */
export interface Planned {
  isCanceled: boolean;
}

const NOBODY: ProcessOwner = { args: [], onLog: () => {}, onExit: () => {}, onRestart: () => {} };

export class Machine implements Host {
  static #running: Machine | null = null;
  readonly address: string;
  readonly fs: FileSystem = fileSystemOf(this);
  readonly world: World;
  readonly random: Prng;
  readonly disk: Disk;
  /** The clocks run so many times too fast. */
  #rate = 1;
  /** What the monotonic clock showed when its rate changed last, and the true time of that. */
  #clock = { shownMs: 0, atMs: 0 };
  #wallOffsetMs = 0;
  /** By how much the wall clock was wrong whenever it jumped or changed its rate. */
  readonly #wallErrorsMs: number[] = [];
  /** Mean time of an asynchronous disk operation in milliseconds. */
  diskMs = 0.3;
  /** Learns what the process does to itself. */
  process: ProcessOwner = NOBODY;
  readonly #process = processOf(() => this.process);
  /** Number of the current process; a callback of an earlier one does nothing. */
  #life = 0;
  #isRunning = false;
  #isStopped = false;
  /** Events that are due while the process is stopped. */
  #held: (() => void)[] = [];
  /** Operations that wait for the stalled disk; null while it works. */
  #stalled: (() => void)[] | null = null;

  constructor(world: World, address: string) {
    this.world = world;
    this.address = address;
    this.random = world.random.fork(`machine ${address}`);
    this.disk = new Disk(this.random.fork("disk"));
    world.machines.push(this);
  }

  /** The machine whose process runs now: its event is the last one that began, and promises settle before the next. */
  static get running(): Machine {
    if (this.#running === null) throw new Error("no process runs");
    return this.#running;
  }

  /** The global name `process` of the program. */
  get processObject(): object {
    return this.#process.object;
  }

  /** Writes a line to the log of the process. */
  log(line: string): void {
    this.#process.log(line);
  }

  /** Differs for each process that this machine has run. */
  get life(): number {
    return this.#life;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Milliseconds of the monotonic clock. */
  monotonicMs(): number {
    const { shownMs, atMs } = this.#clock;
    return shownMs + (this.world.schedule.now() - atMs) * this.#rate;
  }

  /** Lets the clocks run `rate` times too fast from now on, or too slow. */
  setClockRate(rate: number): void {
    this.#wallErrorsMs.push(this.#wallErrorMs());
    this.#clock = { shownMs: this.monotonicMs(), atMs: this.world.schedule.now() };
    this.#rate = rate;
  }

  /** Added to the wall clock, which may jump at any time. */
  get wallOffsetMs(): number {
    return this.#wallOffsetMs;
  }

  set wallOffsetMs(offsetMs: number) {
    this.#wallErrorsMs.push(this.#wallErrorMs());
    this.#wallOffsetMs = offsetMs;
    this.#wallErrorsMs.push(this.#wallErrorMs());
  }

  wallMs(): number {
    return EPOCH_MS + this.#wallOffsetMs + this.monotonicMs();
  }

  /** The extremes of the wall clock's error so far. */
  wallErrorsMs(): readonly number[] {
    return [...this.#wallErrorsMs, this.#wallErrorMs()];
  }

  #wallErrorMs(): number {
    return this.#wallOffsetMs + this.monotonicMs() - this.world.schedule.now();
  }

  bind(): Bind {
    const life = this.#life;
    return (act) => () => this.#deliver(life, act);
  }

  /** Runs `act` after `ms` by the clock of this machine, unless the process has ended by then. */
  after(ms: number, act: () => void): Planned {
    const planned: Planned = { isCanceled: false };
    const life = this.#life;
    this.world.schedule.after(Math.max(0, ms) / this.#rate, () => {
      if (planned.isCanceled) {
        this.world.hasSkipped = true;
        return;
      }
      this.#deliver(life, () => {
        if (!planned.isCanceled) act();
      });
    });
    return planned;
  }

  /** Runs `act` once an asynchronous disk operation is done. */
  afterDisk(act: () => void): void {
    this.after(this.diskMs * 2 * this.random.next(), () => {
      if (this.#stalled === null) act();
      else this.#stalled.push(this.bind()(act));
    });
  }

  setDiskStalled(isStalled: boolean): void {
    const waiting = this.#stalled ?? [];
    this.#stalled = isStalled ? waiting : null;
    if (!isStalled) for (const act of waiting) this.world.schedule.after(0, act);
  }

  /** Begins a process. */
  begin(main: () => void): void {
    this.#life++;
    this.#isRunning = true;
    this.#isStopped = false;
    this.#held = [];
    this.world.network.onPowerReturn(this);
    this.after(0, () => {
      this.#process.reset();
      main();
    });
  }

  /** Ends the process like SIGKILL, or together with the power of the machine. */
  end(hasPower: boolean): void {
    if (!this.#isRunning) return;
    this.#life++;
    this.#isRunning = false;
    this.#isStopped = false;
    this.#held = [];
    this.disk.onProcessEnd();
    if (!hasPower) this.disk.onPowerLoss();
    this.world.network.onProcessEnd(this, hasPower);
  }

  /** Like `kill` with the name of a signal that the process handles. */
  signal(name: string): void {
    this.after(0, () => this.#process.onSignal(name));
  }

  /** Like SIGSTOP and SIGCONT. */
  setStopped(isStopped: boolean): void {
    this.#isStopped = isStopped && this.#isRunning;
    if (this.#isStopped) return;
    const held = this.#held;
    this.#held = [];
    for (const act of held) this.world.schedule.after(0, act);
  }

  #deliver(life: number, act: () => void): void {
    if (life !== this.#life) {
      this.world.hasSkipped = true;
      return;
    }
    if (this.#isStopped) {
      this.#held.push(() => this.#deliver(life, act));
      return;
    }
    this.world.hasRun = true;
    Machine.#running = this;
    this.process.onEvent?.();
    try {
      act();
    } catch (error) {
      this.onThrown(error);
    }
  }

  /** Called with what code of the process throws and nobody catches, also in a promise. */
  onThrown(error: unknown): void {
    if (error instanceof ProcessEnded) return;
    try {
      if (!this.#process.onUncaught(error)) throw error;
    } catch (thrown) {
      if (!(thrown instanceof ProcessEnded)) throw thrown;
    }
  }
}
