// Fetches Node while the package is installed: a service may later have neither a network nor the permission to write here.
import { OLDEST, bundledNode, isRecent } from "./bundled-node.js";

try {
  if (!isRecent(process.versions.node)) bundledNode();
} catch (error) {
  // The client library works without it, and the programs try again.
  console.error(`quorate: the programs need Node ${OLDEST} or newer: ${error.message}`);
}
