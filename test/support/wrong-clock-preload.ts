/** Preloaded into a member with `node --import`. Its wall clock is ahead by the milliseconds in `<data-dir>.clock`. */
import { existsSync, readFileSync } from "node:fs";
import { DATA_DIR } from "./preloaded-member.ts";

const file = `${DATA_DIR}.clock`;
const trueNow = Date.now;
let aheadMs = 0;

Date.now = () => trueNow() + aheadMs;
setInterval(() => {
  if (existsSync(file)) aheadMs = Number(readFileSync(file, "utf8"));
}, 100).unref();
