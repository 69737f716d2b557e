import { checkNode } from "./check-node.js";

/**
 * Runs `folder`/main.ts, or the program `name` that was built from it. A checkout may have both, and uses the sources. Most of a
 * start is spent on finding and compiling hundreds of modules, so the build has few.
 */
export async function launch(name, folder, oldestNode) {
  checkNode(name, oldestNode);
  // An `import` would also load the parts of this module that Node loads on demand.
  const { existsSync } = process.getBuiltinModule("node:fs");
  const source = new URL(`../../${folder}/main.ts`, import.meta.url);
  await import(existsSync(source) ? source.href : `../../dist/bin/${name}.js`);
}
