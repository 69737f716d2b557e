/** All commands of `quorate ctl`. */
import { ALARM_COMMANDS } from "./alarm.ts";
import { AUTH_COMMANDS } from "./auth.ts";
import { CHECK_PERF_COMMAND } from "./check-perf.ts";
import { COMPLETION_COMMAND } from "./completion.ts";
import { CONFIG_COMMANDS } from "./config/commands.ts";
import { CONSOLE_COMMAND } from "./console.ts";
import type { CtlCommand } from "./context.ts";
import { DOCTOR_COMMAND } from "./doctor.ts";
import { ENDPOINT_COMMANDS } from "./endpoint.ts";
import { EVENTS_COMMAND } from "./events.ts";
import { SNAPSHOT_FILE_COMMANDS } from "./files.ts";
import { FOLLOW_COMMANDS } from "./follow.ts";
import { HISTORY_COMMAND } from "./history.ts";
import { HOLDERS_COMMANDS } from "./holders.ts";
import { KV_COMMANDS } from "./kv.ts";
import { LEASE_COMMANDS } from "./lease.ts";
import { LOAD_COMMAND } from "./load.ts";
import { LOCK_COMMANDS } from "./lock.ts";
import { MAINTENANCE_COMMANDS } from "./maintenance.ts";
import { MAKE_MIRROR_COMMAND } from "./make-mirror.ts";
import { MEMBER_COMMANDS } from "./member.ts";
import { ROLE_COMMANDS } from "./role.ts";
import { SNAPSHOT_COMMAND } from "./snapshot.ts";
import { ctlWith, type Tool } from "./tool.ts";
import { TXN_COMMAND } from "./txn.ts";
import { UNDO_COMMAND } from "./undo/command.ts";
import { USAGE_COMMAND } from "./usage.ts";
import { VERSION_COMMAND } from "./version.ts";
import { WATCH_COMMAND } from "./watch.ts";

/**
 * The commands whose names can be abbreviated to a prefix. Do not add new commands here: one could make an abbreviation that
 * scripts rely on ambiguous.
 */
const ABBREVIATED: readonly CtlCommand[] = [
  ...KV_COMMANDS,
  TXN_COMMAND,
  WATCH_COMMAND,
  LOAD_COMMAND,
  ...LOCK_COMMANDS,
  ...LEASE_COMMANDS,
  ...MEMBER_COMMANDS,
  ...ENDPOINT_COMMANDS,
  SNAPSHOT_COMMAND,
  ...ALARM_COMMANDS,
  ...MAINTENANCE_COMMANDS,
  VERSION_COMMAND,
  ...AUTH_COMMANDS,
  ...ROLE_COMMANDS,
  ...FOLLOW_COMMANDS,
  COMPLETION_COMMAND,
];

/** In the order of --help. */
export const CTL_COMMANDS: readonly CtlCommand[] = [
  ...ABBREVIATED,
  ...SNAPSHOT_FILE_COMMANDS,
  CHECK_PERF_COMMAND,
  MAKE_MIRROR_COMMAND,
  USAGE_COMMAND,
  DOCTOR_COMMAND,
  EVENTS_COMMAND,
  ...HOLDERS_COMMANDS,
  HISTORY_COMMAND,
  UNDO_COMMAND,
  ...CONFIG_COMMANDS,
  CONSOLE_COMMAND,
];

export const CTL: Tool = ctlWith(CTL_COMMANDS, ABBREVIATED);
