import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { completePlugin } from "../../../../../operator/plugin/completion/complete.ts";
import { NAMESPACE, Stage } from "../stage.ts";

describe("the completion of kubectl quorate", () => {
  const stage = new Stage();
  before(async () => {
    await stage.addCluster("kv");
    await stage.addCluster("jobs");
  });

  const complete = async (line: string): Promise<string[]> => {
    const api = stage.fake.as("kubectl-quorate");
    const text = await completePlugin(line.split(" "), () => ({ api, namespace: NAMESPACE }));
    return text
      .split("\n")
      .flatMap((found) => found.split("\t")[0] ?? [])
      .filter(Boolean);
  };

  it("knows commands and flags", async () => {
    assert.deepEqual(await complete("def"), ["defrag", ":4"]);
    assert.deepEqual(await complete("backup kv --st"), ["--store", ":4"]);
    assert.deepEqual(await complete("defrag kv --st"), [":4"]);
    assert.deepEqual(await complete("defrag kv --names"), ["--namespace", ":4"]);
  });

  it("knows the clusters of the namespace, and their members where a command takes them", async () => {
    assert.deepEqual(await complete("status "), ["jobs", "kv", ":4"]);
    assert.deepEqual(await complete("-n data status k"), ["kv", ":4"]);
    assert.deepEqual(await complete("replace kv "), ["kv-0", "kv-1", "kv-2", ":4"]);
    assert.deepEqual(await complete("recover kv --survivor=kv-1"), ["--survivor=kv-1", ":4"]);
    assert.deepEqual(await complete("status kv "), [":4"]);
  });

  it("leaves what follows ctl to quorate ctl", async () => {
    assert.deepEqual(await complete("ctl kv -- lease gr"), ["grant", ":0"]);
    assert.deepEqual(await complete("doctor -n data kv --sin"), ["--since", ":0"]);
    assert.deepEqual(await complete("history k"), ["kv", ":4"]);
  });
});
