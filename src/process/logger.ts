/** The log of every program: one JSON object a line. */
import { type DestinationStream, destination, pino } from "pino";
import type { Logger } from "../base/ports.ts";

/**
 * Creates the logger. By default it writes synchronously to standard error, so that the last line before an exit is not lost.
 * That suits programs with few lines. `shown` converts the fields of each line.
 */
export function openLog(
  level: string,
  output: DestinationStream = destination({ dest: 2, sync: true }),
  shown: (fields: object) => object = (fields) => fields,
): Logger {
  const log = pino(
    {
      level,
      base: null,
      timestamp: () => `,"ts":"${new Date().toISOString()}"`,
      messageKey: "msg",
      formatters: { level: (label) => ({ level: label }) },
    },
    output,
  );
  return {
    debug: (fields, message) => log.debug(shown(fields), message),
    info: (fields, message) => log.info(shown(fields), message),
    warn: (fields, message) => log.warn(shown(fields), message),
    error: (fields, message) => log.error(shown(fields), message),
  };
}
