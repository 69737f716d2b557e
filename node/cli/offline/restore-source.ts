/**
 * Opens the data that `snapshot restore` and `snapshot extract` read. Depending on the arguments, the source is one of these:
 *
 * - the data directory of a stopped member
 * - a store that a member has set aside
 * - a snapshot file
 * - a snapshot file and the archived log after it (`--log`), up to a time, a revision, or the end of that log
 */
import { statSync } from "node:fs";
import { FollowSource } from "../../../src/api/gen/command.ts";
import type { RestoreTarget } from "../../../src/archive/restore-point.ts";
import { usageError } from "../../../src/base/errors.ts";
import { parseTime } from "../../../src/base/time-text.ts";
import type * as flag from "../../../src/process/flag.ts";
import type { Config } from "../../base/config/config.ts";
import { refusePlaceholder } from "../../replica/storage/placeholder.ts";
import type { CommandIo } from "../base/command-io.ts";
import type { MemberSource } from "../../server/restore/build-member.ts";
import { DirectorySource } from "../../server/restore/directory-source.ts";
import { FileSource } from "../../server/restore/file-source.ts";
import { LogSource } from "../../server/restore/log-source.ts";
import { isStore, StoreSource } from "../../server/restore/store-source.ts";
import { monitorOf } from "./output.ts";
import type { SOURCE_FLAGS } from "./restore-flags.ts";

/** The flags that select the source. Only `snapshot restore` has the optional one. */
type SourceFlags = flag.FlagValues<typeof SOURCE_FLAGS> & {
  readonly follow?: string | null;
};

/**
 * Opens the source, and checks all of it, so that a problem is reported before anything is written. `config` is the configuration
 * of the new member.
 */
export async function openRestoreSource(
  path: string,
  flags: SourceFlags,
  config: Config,
  io: CommandIo,
): Promise<MemberSource> {
  const target = parseTarget(flags);
  const folder = flags.log;
  if (folder === null && target.kind !== "end")
    throw usageError("--to-time and --to-revision need --log, the folder with the archived log");
  refusePlaceholder(path);
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const follow = parseFollowSource(flags);
  const isGiven = (name: keyof SourceFlags): boolean => (flags[name] ?? null) !== null;
  const flagForFile = (["log", "follow"] as const).find(isGiven);
  if (isDirectory && flagForFile !== undefined)
    throw usageError(`--${flagForFile} needs a snapshot file, but ${path} is a directory`);
  if (follow !== null && folder !== null)
    throw usageError("--follow requires the snapshot to be restored unchanged: remove --log");
  if (isDirectory && isStore(path)) return new StoreSource(path, config);
  if (isDirectory) return await DirectorySource.open(path, io.signal, config);
  const skipHashCheck = flags["skip-hash-check"];
  const monitor = monitorOf(io);
  if (folder === null) return await FileSource.open(path, { monitor, skipHashCheck, follow });
  return await LogSource.open(path, { folder, target, skipHashCheck, config, monitor });
}

/** Returns the `FollowSource` that `--follow` names, or null without that flag. */
function parseFollowSource(flags: SourceFlags): number | null {
  const kind = flags.follow ?? null;
  if (kind === null) return null;
  if (kind === "etcd" || kind === "quorate") return FollowSource[kind];
  throw usageError(`--follow=${kind} must be etcd or quorate`);
}

function parseTarget(flags: SourceFlags): RestoreTarget {
  const [time, revision] = [flags["to-time"], flags["to-revision"]];
  if (time !== null && revision !== null)
    throw usageError("--to-time and --to-revision are mutually exclusive: remove one");
  if (time !== null) return { kind: "time", unixMs: parseTime("--to-time", time) };
  return revision === null ? { kind: "end" } : { kind: "revision", revision };
}
