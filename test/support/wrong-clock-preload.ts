/** Preloaded into a member with `node --import`. Its wall clock is ahead by the milliseconds in the file CLOCK_FILE. */
import { existsSync, readFileSync } from "node:fs";

const file = process.env["CLOCK_FILE"] ?? "";
const trueNow = Date.now;
let aheadMs = 0;

Date.now = () => trueNow() + aheadMs;
setInterval(() => {
  if (existsSync(file)) aheadMs = Number(readFileSync(file, "utf8"));
}, 100).unref();
