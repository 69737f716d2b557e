// @needs etcd
/** The examples and the manual's programs of the previous release compile and run unchanged with today's client library. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { codeBlocks } from "../support/markdown.ts";
import { run, succeed } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";

const PROGRAM_COUNT = 10;
const LOCAL_ENDPOINTS = /\["127\.0\.0\.1:2379".*?\]/;

/** The last line that each example prints. */
const EXAMPLES: Readonly<Record<string, RegExp>> = {
  "configuration.mjs": /connects to db-4 as app-4\n$/,
  "discovery.mjs": /sends requests to no instance\n$/,
  "election.mjs": /resigns\n$/,
  "lock.mjs": /holds the report of worker-2\n$/,
};

/** An application's test may build a row without the library. */
const FAKE_ROW = `import type { KeyValue } from "quorate-client";
const bytes = new Uint8Array();
export const row: KeyValue = {
  key: bytes, value: bytes, createRevision: 1, modRevision: 1, version: 1, lease: 0n, keyText: "", text: "", json: () => null,
};`;

for (const product of ["quorate", "etcd"] as const)
  describe(`of the previous release, with ${product}`, () => {
    const folder = mkdtempSync(join(tmpdir(), "released-programs-"));
    const programs: string[] = [];
    let cluster: Cluster;

    function released(path: string): Promise<string> {
      return succeed(["git", "show", `${PREVIOUS_RELEASE}:${path}`], { cwd: ROOT });
    }

    function save(name: string, text: string): void {
      writeFileSync(join(folder, name), text);
    }

    before(async () => {
      cluster = await Cluster.start({ product, members: 1 });
      // A package can import itself by its name.
      save(
        "package.json",
        '{ "name": "quorate-client", "type": "module", "exports": "./index.ts" }',
      );
      save("index.ts", `export * from ${JSON.stringify(join(ROOT, "src/client/client.ts"))};`);
      symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
      save("fake-row.ts", FAKE_ROW);
      for (const name of Object.keys(EXAMPLES)) {
        save(name, await released(`src/client/examples/${name}`));
        programs.push(name);
      }
      for (const [at, { code }] of codeBlocks(await released("docs/client-library.md")).entries()) {
        if (!LOCAL_ENDPOINTS.test(code)) continue;
        save(`manual-${at}.mjs`, code.replace(LOCAL_ENDPOINTS, `["${cluster.endpoints}"]`));
        programs.push(`manual-${at}.mjs`);
      }
      assert.equal(programs.length, PROGRAM_COUNT);
    });
    after(async () => {
      await cluster.stop();
      rmSync(folder, { recursive: true });
    });

    // The server makes no difference to the compiler.
    if (product === "quorate")
      it("the programs compile", async () => {
        const config = {
          extends: join(ROOT, "src/client/examples/tsconfig.json"),
          include: ["*.mjs", "fake-row.ts"],
        };
        save("tsconfig.json", JSON.stringify(config));
        await succeed([
          process.execPath,
          join(ROOT, "node_modules/typescript/bin/tsc"),
          "-p",
          folder,
        ]);
      });

    it("the programs run", async () => {
      for (const name of programs) {
        const options = { env: { QUORATE_ENDPOINTS: cluster.endpoints }, timeoutMs: 120_000 };
        const { code, stdout, stderr } = await run([process.execPath, join(folder, name)], options);
        assert.equal(code, 0, `${name}: ${stderr}`);
        if (name in EXAMPLES) assert.match(stdout, EXAMPLES[name]);
      }
    });
  });
