/**
 * Takes the place of `node/base/runtime/scheduler.ts`. Processes share the program's modules, but each needs a queue of its own.
 */
import { machine } from "simulated:machine";
import { SharedScheduler } from "../../../../../node/base/runtime/scheduler.ts";

const byMachine = new WeakMap<object, { life: number; scheduler: SharedScheduler }>();

function ofRunningProcess(): SharedScheduler {
  let own = byMachine.get(machine);
  if (own?.life !== machine.life) {
    own = { life: machine.life, scheduler: new SharedScheduler(performance) };
    byMachine.set(machine, own);
  }
  return own.scheduler;
}

export const systemScheduler: Pick<SharedScheduler, keyof SharedScheduler> = {
  now: () => performance.now(),
  turn: (caller) => ofRunningProcess().turn(caller),
  onTurn: (caller, step) => ofRunningProcess().onTurn(caller, step),
  sleep: (milliseconds) => ofRunningProcess().sleep(milliseconds),
  spend: (milliseconds) => ofRunningProcess().spend(milliseconds),
  heaviest: () => ofRunningProcess().heaviest(),
  get hasTimeLeft() {
    return ofRunningProcess().hasTimeLeft;
  },
};
