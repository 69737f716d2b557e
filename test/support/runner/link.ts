/**
 * Compiles and links every test file, and runs none. This finds a broken import in the files that a commit leaves out. It also
 * fills Node's compile cache, so that the process of a test need not load the TypeScript parser.
 */
import { globSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "../scan.ts";

function moduleOf(code: string): string {
  return `data:text/javascript,${encodeURIComponent(code)}`;
}

const tests = globSync("test/**/*.test.ts", { cwd: ROOT }).map((path) =>
  pathToFileURL(join(ROOT, path)),
);
// Node links all imports before it evaluates the first one.
const urls = [moduleOf("process.exit(0)"), ...tests];
await import(moduleOf(urls.map((url) => `import ${JSON.stringify(url)};`).join("")));
