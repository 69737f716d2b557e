// @slow
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { promisify } from "node:util";

async function afterStart(
  expression: string,
  program = "node/member-process.ts",
): Promise<readonly string[]> {
  const entry = new URL(`../../../${program}`, import.meta.url).href;
  const script = `
    import { createRequire, registerHooks } from "node:module";
    const modules = [];
    registerHooks({ load: (url, context, next) => { modules.push(url); return next(url, context); } });
    await import(${JSON.stringify(entry)});
    console.log(JSON.stringify(${expression}));
  `;
  const { stdout } = await promisify(execFile)(process.execPath, [
    "--input-type=module",
    "--eval",
    script,
  ]);
  return JSON.parse(stdout) as readonly string[];
}

describe("what a member loads at its start", () => {
  it("does not load Node's HTTP client, which an import of node:http brings", async () => {
    const loaded = await afterStart("process.moduleLoadList");
    assert.ok(loaded.includes("NativeModule http"), "the HTTP server is loaded");
    assert.deepEqual(
      loaded.filter((name) => name.includes("undici")),
      [],
    );
  });

  it("does not load @grpc/grpc-js, which a single member never needs", async () => {
    const loaded = await afterStart('Object.keys(createRequire("file:///").cache)');
    assert.ok(
      loaded.some((path) => path.includes("classic-level")),
      "packages of CommonJS are listed",
    );
    assert.deepEqual(
      loaded.filter((path) => path.includes("grpc-js")),
      [],
    );
  });

  for (const program of ["node/member-process.ts", "operator/process.ts"])
    it(`${program} does not load the libraries of clouds, which only backups need`, async () => {
      const loaded = await afterStart("modules", program);
      assert.ok(
        loaded.some((url) => url.includes("/node_modules/pino/")),
        "packages are listed",
      );
      assert.deepEqual(
        loaded.filter((url) => /node_modules\/(@aws-sdk|@azure|@google-cloud)\//.test(url)),
        [],
      );
    });
});
