/** The thread that computes bcrypt, one password at a time. */
import { parentPort } from "node:worker_threads";
import bcrypt from "bcryptjs";

export type PasswordTask =
  | { readonly kind: "hash"; readonly password: string; readonly cost: number }
  | { readonly kind: "compare"; readonly password: string; readonly hash: string };

export type PasswordAnswer =
  /** `answer` is the hash, or "true" or "false" for a comparison. */
  { readonly kind: "done"; readonly answer: string } | { readonly kind: "failed" };

parentPort?.on("message", (task: PasswordTask) => {
  parentPort?.postMessage(answerTo(task));
});

/** Leaves out the error, since its text may contain the password. */
function answerTo(task: PasswordTask): PasswordAnswer {
  try {
    if (task.kind === "compare") {
      return { kind: "done", answer: String(bcrypt.compareSync(task.password, task.hash)) };
    }
    // bcryptjs writes the prefix 2b, etcd writes 2a. Both name the same function.
    const salt = bcrypt.genSaltSync(task.cost).replace(/^\$2b/, "$2a");
    return { kind: "done", answer: bcrypt.hashSync(task.password, salt) };
  } catch {
    return { kind: "failed" };
  }
}
