/** Reads the settings of the member that `snapshot restore` creates, from the flags and from where a member reads them. */
import { usageError } from "../../../src/base/errors.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { type Config, loadConfig, readConfigFile } from "../../base/config/config.ts";
import { readSettings } from "../../base/config/sources.ts";
import { flagOfVariable } from "../../base/config/unread-security.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import type { CommandIo } from "../base/command-io.ts";
import { MEMBER_FLAGS, type RESTORE_FLAGS } from "./restore-flags.ts";

export type MemberFlag = keyof typeof MEMBER_FLAGS;

export interface RestoreSettings {
  readonly config: Config;
  /** The flags that have a value other than by default. */
  readonly given: ReadonlySet<MemberFlag>;
  /** Whether some values come from the member's variables or configuration file. */
  readonly hasMemberSettings: boolean;
}

const NAMES = Object.keys(MEMBER_FLAGS) as MemberFlag[];
/** With one of these, a member has peers that its settings do not list. */
const DISCOVERY_FLAGS = ["discovery", "discovery-srv", "discovery-endpoints"];
/** Other settings, such as certificates, have no effect on a restore, so a mistake in them does not prevent it. */
const NEEDED_FLAGS = new Set<string | null>([...NAMES, ...DISCOVERY_FLAGS, "config-file"]);

/** The command's flags override the member's settings. Like etcd's programs, those of the same name ignore the environment. */
export function readRestoreSettings(
  flags: FlagValues<typeof RESTORE_FLAGS>,
  environment: CommandIo["environment"],
): RestoreSettings {
  const file = flags["config-file"];
  const variables = actsAsEtcdTool() ? [] : Object.entries(environment);
  const { values } = readSettings({
    args: file === null ? [] : [`--config-file=${file}`],
    environment: Object.fromEntries(
      variables.filter(([name]) => NEEDED_FLAGS.has(flagOfVariable(name))),
    ),
    readFile: readConfigFile,
  });
  const valueOf = (name: MemberFlag): string | undefined => flags[name] ?? values.get(name);
  const discovery = DISCOVERY_FLAGS.find((name) => (values.get(name) ?? "") !== "");
  if (discovery !== undefined && flags["initial-cluster"] === null)
    throw usageError(
      `the member's settings have --${discovery}, but a restore does not discover members: list them in --initial-cluster`,
    );
  const given = NAMES.filter((name) => valueOf(name) !== undefined);
  const args = given.map((name) => `--${name}=${valueOf(name)}`);
  return {
    config: loadConfig(args, {}),
    given: new Set(given),
    hasMemberSettings: NAMES.some((name) => values.has(name)),
  };
}
