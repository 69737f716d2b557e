// @slow
/** Parsers quote the text that they reject. Their messages must not carry a secret into a log. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { inspect } from "node:util";
import { loadConfig } from "../../node/base/config/config.ts";
import { Credentials } from "../../operator/kube/credentials.ts";
import { systemTime } from "../../src/process/time.ts";
import { scratch } from "../support/fixtures/offline.ts";

const withoutSecret =
  (expected: RegExp) =>
  (error: Error): boolean => {
    assert.doesNotMatch(inspect(error), /sesame/);
    assert.match(error.message, expected);
    return true;
  };

describe("an error does not quote a secret", () => {
  const folder = scratch();
  const file = join(folder.path, "config");
  after(() => folder[Symbol.dispose]());

  it("in a member's configuration file", () => {
    for (const value of ["|sesame", "*sesame", '"a"sesame', "@sesame", "]sesame"]) {
      writeFileSync(file, `discovery-password: ${value}\n`);
      assert.throws(() => loadConfig([`--config-file=${file}`], {}), withoutSecret(/line 1/));
    }
  });

  it("in a kubeconfig", () => {
    for (const value of ["*sesame", "!sesame", "@sesame"]) {
      writeFileSync(file, `token: ${value}\n`);
      assert.throws(
        () => new Credentials({ kubeconfig: file }, systemTime),
        withoutSecret(/\(\d+:\d+\)$/),
      );
    }
  });

  it("in the output of a credential plugin", async () => {
    const config = {
      clusters: [{ name: "a", cluster: { server: "https://127.0.0.1:1" } }],
      users: [{ name: "a", user: { exec: { command: "echo", args: ["sesame"] } } }],
      contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
      "current-context": "a",
    };
    writeFileSync(file, JSON.stringify(config));
    await assert.rejects(
      new Credentials({ kubeconfig: file }, systemTime).access(),
      withoutSecret(/plugin is not JSON/),
    );
  });
});
