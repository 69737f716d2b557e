/** The machine on which the program runs now. `program.ts` provides the module. */
declare module "simulated:machine" {
  import type { Machine } from "../machine.ts";
  export const machine: Machine;
}
