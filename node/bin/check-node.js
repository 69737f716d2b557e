// Runs before scripts that are written in TypeScript, of which an older Node says only "Unknown file extension".
import { OLDEST, isBundled, isRecent } from "./bundled-node.js";

if (!isRecent(process.versions.node) && !isBundled()) {
  console.error(
    `This command needs Node ${OLDEST} or newer, and this is ${process.version}. Install Node ${OLDEST}: Quorate downloads it only for Linux on x64 and arm64.`,
  );
  process.exit(2);
}
