/** The contract of `KubeApi`. It runs against the fake API server and against a real kube-apiserver. */
import { it } from "node:test";
import { APPLYING } from "./applying.ts";
import { DEFAULTING } from "./defaulting.ts";
import { ENDING } from "./ending.ts";
import { EVICTING } from "./evicting.ts";
import { READING } from "./reading.ts";
import type { Subject } from "./subject.ts";
import { WRITING } from "./writing.ts";

/** Declares each claim as a test. `subject` creates the API under test and a namespace for each. */
export function contract(subject: () => Promise<Subject>): void {
  for (const [claim, test] of Object.entries({
    ...READING,
    ...WRITING,
    ...APPLYING,
    ...DEFAULTING,
    ...ENDING,
    ...EVICTING,
  })) {
    it(claim, async () => test(await subject()));
  }
}
