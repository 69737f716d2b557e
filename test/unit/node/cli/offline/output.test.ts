import assert from "node:assert/strict";
import { it } from "node:test";
import { Progress } from "../../../../../node/cli/offline/output.ts";

it("shows the first progress even if the process has only just started", (test) => {
  test.mock.method(performance, "now", () => 1);
  let shown = "";
  const stderr = { write: (text) => (shown += text) };
  const io = { isTerminal: true, signal: new AbortController().signal, stderr };
  new Progress(io, "reading", 200).add(50);
  assert.match(shown, /reading: 50 B of 200 B, 25 %/);
});
