/**
 * `npm run generate`: writes the types in operator/api/gen and the CRDs in manifests/crd. The output is committed; a test checks
 * that it is up to date.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { generate } from "./generate.ts";

const root = join(import.meta.dirname, "../../..");
const files = generate();
rmSync(join(root, "manifests/crd"), { recursive: true, force: true });
for (const [path, text] of files) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
