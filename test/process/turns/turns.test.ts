// @always
// @search 2
/** Random clients at members with tiny budgets. See "The search for unfair turns" in ../README.md. */
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { planRound } from "./plan.ts";
import { runRound } from "./round.ts";

const MINUTES = Number(process.env["TURNS_MINUTES"] ?? 0);
const ROUNDS = Number(process.env["TURNS_ROUNDS"] ?? 3);

it("a call waits its turn, and leaves nothing behind", async (test) => {
  const endMs = performance.now() + MINUTES * 60_000;
  const isDue = (round: number): boolean =>
    MINUTES > 0 ? performance.now() < endMs : round < ROUNDS;
  for (let round = 0; isDue(round); round++) {
    const seed = SEED + round;
    await test.test(`with seed ${seed}`, (one) =>
      runRound(planRound(seed), (figures) => one.diagnostic(figures)),
    );
  }
});
