/**
 * Part of `npm run generate`: writes src/api/gen from src/api/proto. The output is committed, and a test checks that it is up to
 * date.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generate } from "./generate.ts";

const api = join(import.meta.dirname, "../../../../src/api");
const files = generate(join(api, "proto"));
rmSync(join(api, "gen"), { recursive: true, force: true });
mkdirSync(join(api, "gen"));
for (const [name, text] of files) writeFileSync(join(api, "gen", name), text);
