/** No command of the manual overwrites a private key, whichever pages are followed in one directory, and however often. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { globSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { codeBlocks } from "../support/markdown.ts";
import { run } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const WRITES_KEY = /openssl (?:req|gen|ecparam|rand .*>)|get secret .*>/;
/** Programs that need a machine or a cluster do nothing. Each Secret that kubectl prints is another. */
const PRELUDE = `A=10.0.0.1 B=10.0.0.2 C=10.0.0.3
ssh() { :; }; scp() { :; }; quorate() { :; }; sleep() { :; }
kubectl() { openssl rand -hex 8; }
`;

it("the manual's commands keep the keys that exist", async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-manual-keys-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  const blocks = globSync(["README.md", "docs/**/*.md"], { cwd: ROOT })
    .flatMap((page) => codeBlocks(readFileSync(join(ROOT, page), "utf8")))
    .filter(({ language, code }) => language === "sh" && WRITES_KEY.test(code));
  const keys = new Map<string, string>();
  for (const { code } of [...blocks, ...blocks]) {
    await run(["bash", "-c", PRELUDE + code], { cwd, timeoutMs: 120_000 });
    for (const path of globSync("**/*.{key,keys}", { cwd })) {
      const key = readFileSync(join(cwd, path), "utf8");
      assert.equal(key, keys.get(path) ?? key, `${path} was overwritten by:\n${code}`);
      keys.set(path, key);
    }
  }
  for (const path of [
    "pki/ca.key",
    "trial/ca.key",
    "jwt.key",
    "archive.keys",
    "sa.key",
    "kv-tls/tls.key",
  ])
    assert.ok(keys.has(path), `${path} was not created`);
});

it("the CA of three machines stays while its key is kept elsewhere", async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-manual-keys-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  const page = readFileSync(join(ROOT, "docs/three-machines.md"), "utf8");
  const block = codeBlocks(page).find(({ code }) => WRITES_KEY.test(code));
  assert.ok(block !== undefined);
  const type = (first: string) =>
    run(["bash", "-c", `${PRELUDE}${first}\n${block.code}`], { cwd, timeoutMs: 120_000 });
  const read = (name: string) => new X509Certificate(readFileSync(join(cwd, `pki/${name}.pem`)));
  await type("");
  const ca = read("ca");

  // A new machine can get no certificate without the key, and gets one once the key is back.
  renameSync(join(cwd, "pki/ca.key"), join(cwd, "safe"));
  await type("C=10.0.0.4");
  assert.equal(read("ca").fingerprint256, ca.fingerprint256);
  renameSync(join(cwd, "safe"), join(cwd, "pki/ca.key"));
  await type("C=10.0.0.4");
  assert.ok(read("10.0.0.4").verify(ca.publicKey));
});

for (const [page, key, certificate] of [
  ["docs/tls.md", "trial/ca.key", "trial/ca.pem"],
  ["docs/kubernetes-applications.md", "stores-ca.key", "stores-ca.crt"],
] as const)
  it(`the CA of ${page} stays while its key is kept elsewhere`, async (context) => {
    const cwd = mkdtempSync(join(tmpdir(), "quorate-manual-keys-"));
    context.after(() => rmSync(cwd, { recursive: true }));
    const blocks = codeBlocks(readFileSync(join(ROOT, page), "utf8"));
    const block = blocks.find(({ code }) => WRITES_KEY.test(code)) ?? assert.fail("no recipe");
    await run(["bash", "-c", PRELUDE + block.code], { cwd, timeoutMs: 120_000 });
    const ca = readFileSync(join(cwd, certificate), "utf8");
    rmSync(join(cwd, key));
    await run(["bash", "-c", PRELUDE + block.code], { cwd, timeoutMs: 120_000 });
    assert.equal(readFileSync(join(cwd, certificate), "utf8"), ca);
  });
