import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import type { Context } from "../../../../../node/cli/ctl/context.ts";
import { runProgram } from "../../../../../node/cli/ctl/program.ts";

describe("runProgram", () => {
  it("passes the values of the event, also if the environment has the same names", async () => {
    const stdout = new PassThrough();
    const environment = { PATH: process.env["PATH"], ETCD_WATCH_KEY: "old" };
    const ctl = { io: { stdout, stderr: new PassThrough(), environment } } as unknown as Context;
    const command = ["sh", "-c", "echo $ETCD_WATCH_KEY"];
    assert.equal((await runProgram(ctl, command, { ETCD_WATCH_KEY: "new" })).code, 0);
    stdout.end();
    assert.equal(await text(stdout), "new\n");
  });
});
