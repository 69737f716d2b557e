/**
 * For `--test-global-setup`: fails each test file that runs for more than TEST_FILE_SECONDS. `--test-timeout` limits only single
 * tests, and only while their event loop turns. It does not end a file that has left a server or a process running.
 */
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { killTree } from "../process-tree.ts";

const LINE_LENGTH_MAX = 200;

export function globalSetup(): void {
  const seconds = Number(process.env["TEST_FILE_SECONDS"]);
  if (!(seconds > 0)) throw new Error("TEST_FILE_SECONDS must be a positive number");
  // The runner starts one process for each file, and no others.
  subscribe("child_process", (message) => {
    const { process: child } = message as { process: ChildProcess };
    const timer = setTimeout(() => end(child, seconds), seconds * 1000);
    child.once("close", () => clearTimeout(timer));
  });
}

function end(child: ChildProcess, seconds: number): void {
  const lines = killTree(child).map((line) => line.slice(0, LINE_LENGTH_MAX));
  const state =
    child.exitCode === null
      ? ["its processes (ID, parent, state, CPU time, command):", ...lines].join("\n")
      : "it has exited, but a process that it started holds its output open";
  // The runner reports the error of this stream as the failure of the file.
  child.stdout?.destroy(new Error(`not finished after ${seconds} s; ${state}`));
  child.stderr?.destroy();
}
