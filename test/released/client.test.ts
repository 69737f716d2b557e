/** Programs that use the client library of a release still compile. */
import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { run } from "../support/tools.ts";
import { SUPPORTED_RELEASES, unpack } from "../support/releases.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** Checks that types of arguments still accept the old types, and that types of results still have all that the old ones had. */
function checkOf(types: readonly string[], values: readonly string[]): string {
  const lines = [
    `import type * as Now from ${JSON.stringify(join(ROOT, "src/client/client.ts"))};`,
    'import type * as Then from "./src/client/client.d.ts";',
    "declare function take<T>(value: T): void;",
    ...values.map(
      (name) => `declare const ${name}: typeof Now.${name}; take<typeof Then.${name}>(${name});`,
    ),
    ...types.map((name) => {
      const [from, to] =
        /(Options|^Bytes|^KeyRange|^Pem|^UserPassword|^ApiErrorName|^ErrorCode)$/.test(name)
          ? ["Then", "Now"]
          : ["Now", "Then"];
      return `declare const a${name}: ${from}.${name}; take<${to}.${name}>(a${name});`;
    }),
  ];
  return lines.join("\n");
}

for (const release of SUPPORTED_RELEASES)
  it(`the client library exports all names of release ${release}, with compatible types`, async () => {
    const folder = mkdtempSync(join(tmpdir(), "released-types-"));
    try {
      unpack(release, "client-types.tar.gz", folder);
      // Private fields would make a class incompatible with every other one.
      for (const file of globSync(join(folder, "**/*.d.ts")))
        writeFileSync(file, readFileSync(file, "utf8").replaceAll("#private;", ""));
      symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
      const released = readFileSync(join(folder, "src/client/client.d.ts"), "utf8");
      const names = (pattern: RegExp): string[] =>
        [...released.matchAll(pattern)].flatMap(([, list = ""]) =>
          list
            .split(",")
            .map((name) => name.trim())
            .filter(Boolean),
        );
      const generic = new Set(["Op", "Results", "Txn", "TxnResult", "Comparison", "Compare"]);
      const types = names(/^export type \{([^}]*)\}/gm).filter((name) => !generic.has(name));
      const values = [...names(/^export \{([^}]*)\}/gm), "Client"];
      assert.ok(types.length > 30 && values.length > 6);
      writeFileSync(join(folder, "check.ts"), checkOf(types, values));
      const options = {
        compilerOptions: { noEmit: true, skipLibCheck: true },
        include: ["check.ts"],
      };
      writeFileSync(
        join(folder, "tsconfig.json"),
        JSON.stringify({ extends: join(ROOT, "tsconfig.json"), ...options }),
      );
      const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
      const compiled = await run([process.execPath, tsc, "-p", folder], { timeoutMs: 300_000 });
      assert.equal(compiled.stdout, "");
      assert.equal(compiled.code, 0, compiled.stderr);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
