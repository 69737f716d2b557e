// Fetches Node while the package is installed: a service may later have neither a network nor the permission to write here.
import { existsSync, mkdirSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { OLDEST, bundledNode, isRecent } from "./bundled-node.js";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** The scripts of a checkout run TypeScript. npm 10 makes this link too, but deletes it with the Node of the other processor. */
function linkForScripts(node) {
  const bin = join(root, "node_modules/.bin");
  if (existsSync(join(bin, "node"))) return;
  mkdirSync(bin, { recursive: true });
  symlinkSync(relative(bin, node), join(bin, "node"));
}

try {
  if (!isRecent(process.versions.node)) {
    const node = bundledNode();
    if (existsSync(join(root, "node/main.ts"))) linkForScripts(node);
  }
} catch (error) {
  // The client library works without it, and the programs try again.
  console.error(`quorate: the programs need Node ${OLDEST} or newer: ${error.message}`);
}
