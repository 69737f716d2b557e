/**
 * Preloaded into a member, because Linux has no namespace for the time of day. Shifts `Date` by the milliseconds in the file that
 * CLOCK_FILE names. OpenSSL still sees the real time.
 */
import { readFileSync } from "node:fs";

const readShift = (): number => Number(readFileSync(process.env["CLOCK_FILE"] ?? "", "utf8"));
let shiftMs = readShift();
setInterval(() => (shiftMs = readShift()), 200).unref();

const realNow = Date.now;
Date.now = (): number => realNow() + shiftMs;
globalThis.Date = new Proxy(Date, {
  construct: (real, args): Date =>
    Reflect.construct(real, args.length === 0 ? [Date.now()] : args) as Date,
});
