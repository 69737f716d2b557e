/** Ends the processes that a test has left running, usually because it failed before it could stop them. */
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { after } from "node:test";
import { killTree } from "./process-tree.ts";

const children = new Set<ChildProcess>();

/** Covers every child process that is started from now on, with its descendants. */
export function killChildrenAtEnd(): void {
  subscribe("child_process", (message) => {
    const { process: child } = message as { process: ChildProcess };
    children.add(child);
    child.once("exit", () => children.delete(child));
  });
  process.once("exit", killChildren);
  // A child keeps a test file from exiting. The inner hook runs after the file's own hooks, which may still need their processes.
  if (process.argv[1]?.endsWith(".test.ts") === true)
    after((context) => {
      if ("after" in context) context.after(killChildren);
    });
}

function killChildren(): void {
  // A program that could not be started has no ID.
  for (const child of children) if (child.pid !== undefined) killTree(child);
}
