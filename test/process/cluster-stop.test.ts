// @needs root
/** The process IDs that test/support/cluster records can outlive their processes, if a run is interrupted. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { succeed } from "../support/tools.ts";

const SCRIPT = `. test/support/cluster/lib.sh
  mount -t tmpfs tmpfs /run; ip netns add own
  start own program sleep 60; own=$!
  sleep 0.1; sleep 60 & other=$!
  sed "s/^$own/$other/" "$Q8S_STATE/pid/program" >"$Q8S_STATE/pid/stale"
  stop stale -KILL || true; stop program -KILL
  sleep 0.5; kill -TERM $other || true
  for pid in $own $other; do wait $pid || kill -l $?; done`;

it("the cluster stops its own process, but not a later one with a recorded ID", async () => {
  using state = mkdtempDisposableSync(join(tmpdir(), "cluster-"));
  for (const name of ["log", "pid"]) mkdirSync(join(state.path, name));
  const shell = ["unshare", "--mount", "--propagation=private", "bash", "-c", SCRIPT];
  assert.equal(await succeed(shell, { cwd: ROOT, env: { Q8S_STATE: state.path } }), "KILL\nTERM\n");
});
