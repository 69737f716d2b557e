// @needs control-plane, released-node
/** The two packages from `npm pack`, installed by npm in applications. */
import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  globSync,
  readFileSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { ROOT } from "../support/scan.ts";
import { Cluster } from "../support/cluster.ts";
import { clientPrograms, isFiniteExample } from "../support/package.ts";
import { run, succeed, tool } from "../support/tools.ts";
import { ApiServer } from "../conformance/operator/crd/server.ts";
import { Machine, assertProgramsWork } from "../conformance/support/installation.ts";

const machine = new Machine();
const inCheckout = (...words: readonly string[]): Promise<string> =>
  succeed(machine.command(machine.checkout, words));

before(async () => {
  machine.prepare();
  symlinkSync(join(ROOT, "node_modules"), join(machine.checkout, "node_modules"));
});
after(() => machine.delete());

describe("the package quorate-client", () => {
  const application = machine.application("client");
  const installed = join(application, "node_modules/quorate-client");

  before(async () => {
    await inCheckout("npm", "run", "pack:client");
    const tarball = join(machine.checkout, `quorate-client-${QUORATE_VERSION}.tgz`);
    assert.doesNotMatch(await machine.install(application, tarball), /EBADENGINE/);
  });

  it("takes less than 20 MB with its dependencies, has a README and the license, and no scripts", async () => {
    const bytes = Number.parseInt(await succeed(["du", "-sB1", join(application, "node_modules")]));
    assert.ok(bytes < 20e6, `${bytes} bytes`);
    assert.deepEqual(readdirSync(installed), ["LICENSE", "README.md", "dist", "package.json"]);
    assert.doesNotMatch(readFileSync(join(installed, "package.json"), "utf8"), /"scripts"/);
  });

  it("has types for import and for require", async () => {
    const code = `import { Client } from "quorate-client";
      export const row: Promise<{ text: string } | null> = new Client({ endpoints: [] }).kv.get("a");
      export const isTyped: 0 extends 1 & Client ? false : true = true;`;
    const files = ["typed.mts", "typed.cts"];
    for (const file of files) writeFileSync(join(application, file), code);
    const tsc = [join(ROOT, "node_modules/.bin/tsc"), "--strict", "--noEmit", "--types", "node"];
    for (const module of ["nodenext", "preserve"])
      await succeed(machine.command(application, [...tsc, "--module", module, ...files]));
  });

  describe("runs", { concurrency: true }, () => {
    const node = (...words: readonly string[]): Promise<string> =>
      succeed(machine.command(application, ["node", ...words]), { timeoutMs: 120_000 });

    it("with the same exports for import and require", async () => {
      const names = Object.keys(await import("../../src/client/client.ts"));
      const code = `const required = require("quorate-client");
          import("quorate-client").then((imported) => console.log(
            Object.keys(required).filter((name) => imported[name] === required[name]).sort().join()));`;
      assert.equal(await node("-e", code), `${names.join()}\n`);
    });

    it("the programs of the manual and the examples", async (context) => {
      const cluster = await Cluster.start({ product: "quorate", members: 1 });
      context.after(() => cluster.stop());
      const { endpoint } = cluster.member(0);
      const pages = ["docs/client-library.md", "src/client/README.md"];
      for (const code of pages.flatMap((page) => clientPrograms(page, endpoint))) {
        writeFileSync(join(application, "hello.mjs"), code);
        await node("hello.mjs");
      }
      const folder = join(application, "examples");
      cpSync(join(ROOT, "src/client/examples"), folder, { recursive: true });
      const examples = globSync(join(folder, "*.mjs")).filter(isFiniteExample);
      assert.notEqual(examples.length, 0);
      const commandOf = (file: string): string[] =>
        machine.command(application, [`QUORATE_ENDPOINTS=${endpoint}`, "node", file]);
      await Promise.all(examples.map((file) => succeed(commandOf(file))));
    });
  });

  it("names the Node that it needs to an application on an older one", async () => {
    const command = [tool("released-node"), "-e", 'require("quorate-client")'];
    const { stderr } = await run(command, { cwd: application });
    assert.match(stderr, /^Error: quorate-client needs Node 26.15 or newer, but this is 24\./m);
  });
});

describe("the package quorate", () => {
  const application = machine.application("server");
  const installed = join(application, "node_modules/quorate");

  before(async () => {
    await inCheckout("npm", "pack");
    await machine.install(application, join(machine.checkout, `quorate-${QUORATE_VERSION}.tgz`));
  });

  it("has programs that do their jobs", async (context) => {
    const server = await ApiServer.start();
    context.after(() => server.stop());
    await assertProgramsWork(machine, join(application, "node_modules/.bin"), server);
  });

  it("exports the client library", async () => {
    const code = 'import { Client } from "quorate"; console.log(typeof Client);';
    const command = machine.command(application, ["node", "--input-type=module", "-e", code]);
    assert.equal(await succeed(command), "function\n");
  });

  it("has the pages that its README links to, and no maps of sources that it lacks", () => {
    const links = [...readFileSync(join(installed, "README.md"), "utf8").matchAll(/\]\(([^)#]+)/g)];
    const missing = links.filter(([, path = ""]) => !existsSync(join(installed, path)));
    assert.deepEqual(
      new Set(missing.map(([, path]) => path)),
      // These are for contributors, who have a checkout.
      new Set(["CONTRIBUTING.md", "docs/architecture.md"]),
    );
    assert.deepEqual(globSync("dist/**/*.map", { cwd: installed }), []);
  });
});
