/** A machine on which the commands of `quorate archive` run, one after the other. */
import { Violation } from "../../../support/history/violation.ts";
import { Machine } from "../machines/machine.ts";
import type * as ArchiveMain from "../machines/parts/archive-main.ts";
import type { ProcessOwner } from "../machines/process.ts";
import type { Program } from "../machines/program.ts";
import type { World } from "../machines/world.ts";
import type { Log, Member } from "./member.ts";
import { urlsOf } from "./following-cluster.ts";

export type ArchiveProgram = Program<typeof ArchiveMain>;

const PASSWORDS_FILE = "/passwords.json";
const PRINTED = "stdout ";

export interface Finished {
  readonly code: number;
  /** The last line of its standard output. */
  readonly printed: string;
}

export class Archiver implements ProcessOwner {
  readonly name: string;
  readonly machine: Machine;
  args: readonly string[] = [];
  readonly #program: ArchiveProgram;
  readonly #log: Log;
  #printed = "";
  #onExit: (code: number) => void = () => {};

  constructor(world: World, number: number, program: ArchiveProgram, log: Log) {
    this.name = `a${number}`;
    this.machine = new Machine(world, `10.0.2.${number + 1}`);
    this.#program = program;
    this.#log = log;
    this.machine.process = this;
    this.machine.disk.install(PASSWORDS_FILE, Buffer.from(JSON.stringify(["root 0"])));
  }

  /** `archive run`, unless it runs already. */
  start(bucket: string, members: readonly Member[], flags: readonly string[]): void {
    if (this.machine.isRunning) return;
    const source = [`--endpoints=${urlsOf(members)}`, `--root-passwords=${PASSWORDS_FILE}`];
    this.#begin("run", bucket, [...source, "--port=0", ...flags], (code) => {
      const text = `an archiver does not end by itself: ${this.name}, code ${code}`;
      this.machine.world.fail(new Violation(text));
    });
  }

  /** Runs a one-time command. */
  command(name: string, bucket: string, flags: readonly string[] = []): Promise<Finished> {
    return new Promise((resolve) => {
      this.#begin(name, bucket, flags, (code) => resolve({ code, printed: this.#printed }));
    });
  }

  kill(hasPower: boolean): void {
    this.#log(`${this.name} ${hasPower ? "is killed" : "loses its power"}`);
    this.machine.end(hasPower);
  }

  onLog(line: string): void {
    if (line.startsWith(PRINTED)) this.#printed = line.slice(PRINTED.length);
    this.#log(`${this.name} ${line}`);
  }

  onExit(code: number): void {
    this.machine.end(true);
    this.#onExit(code);
  }

  onRestart(): void {
    throw new Error("an archiver does not replace its process");
  }

  #begin(
    name: string,
    bucket: string,
    flags: readonly string[],
    onExit: (code: number) => void,
  ): void {
    this.args = [name, `--s3-bucket=${bucket}`, "--cluster=kv", ...flags];
    this.#printed = "";
    this.#onExit = onExit;
    this.#log(`${this.name} archive ${this.args.join(" ")}`);
    this.machine.begin(() => {
      const { main } = this.#program.load();
      main(this.args).catch((error: unknown) => this.machine.onThrown(error));
    });
  }
}
