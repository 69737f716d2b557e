/** `follow`, `switch` and `promote`: what `quorate ctl follow` does, on a cluster with `spec.follow`. */
import * as flag from "../../src/process/flag.ts";
import { command, DATA_LOSS_FLAG } from "./command.ts";
import { runCtl } from "./ctl.ts";
import { type Session, clusterOf, usageError } from "./session.ts";

export const TAKE_OVER_COMMANDS = [
  command({
    words: "follow",
    usage: "CLUSTER",
    help: "shows how far a cluster is behind the one that it follows",
    run: (session, _flags, [name]) => runFollow(session, name, ["status"]),
  }),
  command({
    words: "switch",
    usage: "CLUSTER [--max-freeze DURATION]",
    help: "makes a cluster take writes instead of the one that it follows; nothing is lost",
    flags: { "max-freeze": flag.text(null, "for how long both clusters may refuse writes") },
    rejects: ["to", "at", "revision"],
    run: (session, { "max-freeze": limit }, [name]) =>
      runFollow(session, name, ["switch", ...(limit === null ? [] : [`--max-freeze=${limit}`])]),
  }),
  command({
    words: "promote",
    usage: "CLUSTER --acknowledge-data-loss",
    help: "makes a cluster take writes although the one that it follows cannot be reached; the last writes may be lost",
    flags: DATA_LOSS_FLAG,
    rejects: ["to", "at", "revision"],
    run: (session, { "acknowledge-data-loss": isConfirmed }, [name]) =>
      runFollow(session, name, ["promote", `--acknowledge-data-loss=${isConfirmed}`]),
  }),
];

async function runFollow(session: Session, name: string, words: readonly string[]): Promise<void> {
  const { spec, status } = await clusterOf(session, name);
  if (spec.follow === undefined && status?.follow === undefined)
    throw usageError(`${name} follows no other cluster: that takes a new one with spec.follow`);
  await runCtl(session, name, ["follow", ...words]);
}
