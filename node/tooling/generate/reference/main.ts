/**
 * `npm run generate` writes the pages of docs/reference that list what the member's code defines, and the operator's copy of some
 * flag names. These files are committed, and `test/unit/node/tooling/generate/reference.test.ts` compares them with the code.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { commandsPage } from "./commands.ts";
import { flagsPage, ownedFlagsModule } from "./flags.ts";
import { memoryPage } from "./memory.ts";
import { metricsPage } from "./metrics.ts";
import { permissionsPage } from "./permissions.ts";
import { routesPage } from "./routes.ts";
import { statesPage } from "./states.ts";

interface Page {
  /** Relative to the repository. */
  readonly path: string;
  readonly text: () => string | Promise<string>;
}

export const PAGES: readonly Page[] = [
  { path: "docs/reference/commands.md", text: commandsPage },
  { path: "docs/reference/flags.md", text: flagsPage },
  { path: "docs/reference/memory.md", text: memoryPage },
  { path: "docs/reference/metrics.md", text: metricsPage },
  { path: "docs/reference/permissions.md", text: permissionsPage },
  { path: "docs/reference/routes.md", text: routesPage },
  { path: "docs/reference/member-states.md", text: statesPage },
  { path: "operator/api/owned-flags.ts", text: ownedFlagsModule },
];

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  for (const { path, text } of PAGES) {
    const file = fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, await text());
  }
}
