// @slow
/** `quorate ctl` with a JSON Web Token instead of a password. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Auth } from "../../../../../src/api/gen/methods.ts";
import { Client } from "../../../../../src/client/client.ts";
import { command } from "../../../../support/command-io.ts";
import { withMembers } from "../../../../support/members.ts";
import { PATIENT } from "../../../../support/patient.ts";

describe("quorate ctl --auth-jwt-token", () => {
  it("makes calls as the user of the token, and reports an invalid token", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-jwt-"));
    const keyFile = join(folder, "key");
    writeFileSync(keyFile, randomBytes(32).toString("hex"));
    const scheme = `--auth-token=jwt,sign-method=HS256,priv-key=${keyFile}`;
    await withMembers(1, ["--bcrypt-cost=4", scheme], async (cluster) => {
      const { endpoint } = cluster.member(0);
      const ctl = (...args: readonly string[]): ReturnType<typeof command> =>
        command(["ctl", `--endpoints=${endpoint}`, ...args]);
      for (const words of ["put a 1", "user add root:pw", "user grant-role root root"]) {
        assert.equal((await ctl(...words.split(" "))).code, 0, words);
      }
      const client = new Client({ endpoints: [endpoint], ...PATIENT });
      assert.equal((await ctl("auth", "enable")).code, 0);
      const user = { name: "root", password: "pw" };
      const { token } = await client.call(Auth.authenticate, user, "read");
      client.close();

      const there = await ctl(`--auth-jwt-token=${token}`, "get", "a", "--print-value-only");
      assert.deepEqual(there, { code: 0, stdout: "1\n", stderr: "" });
      const wrong = await ctl("--auth-jwt-token=x.y.z", "get", "a");
      const text = "Error: etcdserver: invalid auth token\n";
      assert.deepEqual(wrong, { code: 1, stdout: "", stderr: text });
    });
    rmSync(folder, { recursive: true });
  });
});
