/** Options to open the data of a member in a command, without logging and without contact to other members. */
import { QuorateError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/ports.ts";
import type { Config } from "../../base/config/config.ts";
import { MemberStats } from "../../base/stats/stats.ts";
import { fullDisk } from "../../replica/storage/disk-error.ts";
import type { OpenOptions } from "./open-member.ts";

/**
 * Returns the options, and the promise `failed`, which rejects if reading or writing fails in the background. Race the command's
 * work against `failed`.
 */
export function quietOptions(config: Config): {
  readonly options: OpenOptions;
  readonly failed: Promise<never>;
} {
  let onFatal: (error: unknown) => void = () => {};
  const failed = new Promise<never>((_, reject) => (onFatal = reject));
  failed.catch(() => {});
  const options: OpenOptions = {
    config,
    logger: { ...silentLogger, dropped: 0, flush() {}, nameMember() {} },
    dial: () => {
      throw new QuorateError("unavailable", "a command on files does not connect to other members");
    },
    bootstrap: null,
    force: null,
    isCommand: true,
    onStage: () => {},
    stats: new MemberStats(),
    onLogFull: () => onFatal(fullDisk(config.walDir ?? config.dataDir, undefined)),
    onFatal: (error) => onFatal(error),
  };
  return { options, failed };
}
