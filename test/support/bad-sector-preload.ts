/** Preloaded into a member with `node --import`. While the link `<data-dir>.bad` exists, its target has a bad sector. */
import { readlinkSync } from "node:fs";
import { failReads } from "./bad-sector.ts";
import { DATA_DIR } from "./preloaded-member.ts";

await failReads(() => {
  try {
    return { path: readlinkSync(`${DATA_DIR}.bad`), offset: 4096 };
  } catch {
    return null;
  }
});
