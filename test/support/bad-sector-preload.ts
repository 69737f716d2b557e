/** Preloaded into a member with `node --import`. While the link `<data-dir>.bad` exists, its target has a bad sector. */
import { readlinkSync } from "node:fs";
import { failReads } from "./bad-sector.ts";

const FLAG = "--data-dir=";
const dataDir = process.argv.find((word) => word.startsWith(FLAG))?.slice(FLAG.length);

await failReads(() => {
  try {
    return { path: readlinkSync(`${dataDir}.bad`), offset: 4096 };
  } catch {
    return null;
  }
});
