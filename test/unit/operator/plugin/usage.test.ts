/** A command of the plugin that reports a usage error has changed nothing, and one that did nothing fails. */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { KubeError } from "../../../../operator/kube/api.ts";
import { QUORATE_CLUSTER } from "../../../../operator/kube/resources.ts";
import { COMMANDS, helpText, readArguments } from "../../../../operator/plugin/arguments.ts";
import { deadline } from "../../../support/deadline.ts";
import { NAMESPACE, Stage } from "./stage.ts";

const FROZEN = { type: "Ready", status: "False", reason: "Frozen", message: "not yet" };

describe("usage errors of kubectl quorate", () => {
  let stage: Stage;
  beforeEach(async () => {
    stage = new Stage();
    await stage.addCluster("kv", {}, { conditions: [FROZEN] });
  });

  /** Rises with each change of any object. */
  const version = async (): Promise<string> =>
    (await stage.admin.list(QUORATE_CLUSTER, { namespace: NAMESPACE })).resourceVersion;

  it("come before any change, in every command", async () => {
    const names = COMMANDS.map(({ words }) => words);
    const wrong = ["absent", "absent kv-1", "kv --bogus", "kv kv-1 --timeout=soon"];
    const lines = [
      ...names.flatMap((name) => wrong.map((rest) => `${name} ${rest}`)),
      "backup kv",
      "restore kv --backup=b",
      "restore kv --revision=5 --acknowledge-data-loss",
      "recover kv --survivor=kv-1",
      "recover kv --survivor=kv-1 --backup=b --acknowledge-data-loss",
      "move-leader kv --to=kv-0",
      "restore kv --backup=b --to=west --acknowledge-data-loss",
      "backup kv --store=s --revision=5",
      "backup kv --store=s --encryption-key-secret=keys",
      "recover kv --survivor=kv-1 --set-aside=1 --acknowledge-data-loss",
      "restore kv --backup=b --store=s --acknowledge-data-loss",
      "restore kv --set-aside=1 --path=old --acknowledge-data-loss",
      "pause kv --tail=5",
      "restore kv --key=a/b --acknowledge-data-loss",
      "restore kv --store=s --acknowledge-data-loss",
      "restore kv --store=s --claim=c --key=a/b --acknowledge-data-loss",
      "restore kv --store=s --key=a/b --revision=5 --acknowledge-data-loss",
      "restore kv --backup=b --cluster-id=5 --acknowledge-data-loss",
      "restore kv --cluster=staging --revision=5 --acknowledge-data-loss",
      "replace kv kv-0 --cluster=staging",
      "demote kv --to=absent",
      "demote kv --to=kv",
      "fence kv kv-7",
      "unfence kv kv-7",
    ];
    const before = await version();
    for (const line of lines) {
      const words = [...line.split(" "), "--no-wait"];
      await assert.rejects(stage.run(...words), { code: "configuration" }, line);
      assert.deepEqual([await version(), stage.files.size], [before, 0], line);
    }
  });

  it("a cluster that is deleted after the change is a failure, and no usage error", async () => {
    await stage.addCluster("west");
    const running = stage.run("demote", "kv", "--to=west");
    for (const inTime = deadline(); !stage.noted.includes("not yet"); inTime())
      await new Promise(setImmediate);
    await stage.admin.delete(QUORATE_CLUSTER, { namespace: NAMESPACE, name: "kv" });
    await assert.rejects(running, { code: "aborted", message: "QuorateCluster kv was deleted" });
  });

  it("logs fails if it can read no log", async () => {
    stage.fake.faults.plan({
      on: { manager: "kubectl-quorate", verb: "logs" },
      error: new KubeError("notFound", 'pods "kv-7" not found'),
    });
    await assert.rejects(stage.run("logs", "kv", "kv-7"), /could not read any log/);
  });

  it("--help after a command shows only that command, with its flags", () => {
    const text = helpText(["-n", "backup", "restore", "kv", "--help"]);
    assert.match(text, /^Usage: kubectl quorate restore CLUSTER.*--cluster-id.*--namespace/s);
    assert.doesNotMatch(text, /move-leader/);
    assert.match(helpText(["--help"]), /move-leader/);
  });

  it("--timeout takes seconds or a duration", () => {
    for (const text of ["90", "1m30s"])
      assert.equal(readArguments(["pause", "kv", "--timeout", text]).flags.timeout, 90_000);
  });

  it("a command of quorate ctl gets all but the cluster and the plugin's flags", () => {
    const line = "-n data history kv --at 10:14 -ojson --context=x --revision=0 -- -n";
    const { flags, operands } = readArguments(line.split(" "));
    assert.deepEqual([flags.namespace, flags.context], ["data", "x"]);
    assert.equal(operands.join(" "), "kv --write-out=json --at 10:14 --revision=0 -- -n");
    for (const words of [["usage"], ["usage", "--by", "resource", "kv"]])
      assert.throws(() => readArguments(words), /usage: kubectl quorate usage CLUSTER/);
  });

  it("a command of etcdctl gets the hint to use ctl", async () => {
    await assert.rejects(stage.run("put", "a", "b"), /kubectl quorate ctl CLUSTER -- put/);
  });
});

describe("kubectl quorate on a narrow terminal", () => {
  it("fits its tables, and keeps every word", async () => {
    const stage = new Stage();
    await stage.addCluster();
    for (const words of [["status"], ["status", "kv"], ["members", "kv"]]) {
      stage.columns = null;
      const piped = await stage.run(...words);
      stage.columns = 60;
      const fitted = await stage.run(...words);
      assert.deepEqual(
        fitted.split("\n").filter(({ length }) => length > 60),
        [],
      );
      assert.deepEqual(new Set(fitted.split(/\s+/)), new Set(piped.split(/\s+/)));
    }
  });
});
