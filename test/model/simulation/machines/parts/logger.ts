/** Takes the place of `node/base/runtime/logger.ts` and `src/process/logger.ts`: log lines belong to the trace of the run. */
import { machine } from "simulated:machine";
import type { MemberLogger } from "../../../../../node/base/runtime/logger.ts";

export function openLogger(): MemberLogger {
  const write = (level: string) => (fields: object, message: string) =>
    machine.log(`${level} ${message} ${toText(fields)}`);
  return {
    dropped: 0,
    nameMember() {},
    debug: () => {},
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    flush: () => {},
  };
}

export const openLog: typeof openLogger = openLogger;

function toText(fields: object): string {
  return JSON.stringify(fields, (_, value: unknown) =>
    typeof value === "bigint" ? value.toString(16) : value,
  );
}
