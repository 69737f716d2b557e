// Runs before scripts that are written in TypeScript, of which an older Node says only "Unknown file extension".
// With --installed, the caller will not run `npm ci`, so the Node that it brings must already be the one that runs this file.
import { OLDEST, isBundled, isRecent } from "./bundled-node.js";

const willBeFetched = isBundled() && !process.argv.includes("--installed");

if (!isRecent(process.versions.node) && !willBeFetched) {
  const remedy = isBundled()
    ? "Run `npm ci`, which downloads it."
    : `Install it from https://nodejs.org, or with \`nvm install ${OLDEST}\`.`;
  console.error(
    `This command needs Node ${OLDEST} or newer, and this is ${process.version}. ${remedy}`,
  );
  process.exit(2);
}
