/**
 * The commands `kubectl quorate follow`, `switch`, and `promote`, for a standby, which is a cluster with `spec.follow`. Each runs
 * the matching `quorate ctl follow` command on that cluster.
 */
import * as flag from "../../src/process/flag.ts";
import { command, DATA_LOSS_FLAG } from "./command.ts";
import { runCtl } from "./ctl.ts";
import { type Session, clusterOf, usageError } from "./session.ts";

export const TAKE_OVER_COMMANDS = [
  command({
    words: "follow",
    usage: "CLUSTER",
    help: "shows how far a standby is behind the cluster that it follows",
    run: (session, _flags, [name]) => runFollow(session, name, ["status"]),
  }),
  command({
    words: "switch",
    usage: "CLUSTER [--max-freeze DURATION]",
    help: "makes a standby take over from the cluster that it follows, without data loss",
    flags: { "max-freeze": flag.text(null, "how long both clusters may reject writes") },
    run: (session, { "max-freeze": limit }, [name]) =>
      runFollow(session, name, ["switch", ...(limit === null ? [] : [`--max-freeze=${limit}`])]),
  }),
  command({
    words: "promote",
    usage: "CLUSTER --acknowledge-data-loss",
    help: "makes a standby take over from a lost cluster, and freezes that cluster if it returns; the last writes may be lost",
    flags: DATA_LOSS_FLAG,
    run: (session, { "acknowledge-data-loss": isConfirmed }, [name]) =>
      runFollow(session, name, ["promote", `--acknowledge-data-loss=${isConfirmed}`]),
  }),
];

async function runFollow(session: Session, name: string, words: readonly string[]): Promise<void> {
  const { spec, status } = await clusterOf(session, name);
  // The status counts too, because the members keep following if `spec.follow` is removed before the takeover.
  if (spec.follow === undefined && status?.follow === undefined)
    throw usageError(
      `${name} does not follow another cluster: to get a standby, create a new cluster with spec.follow`,
    );
  if (spec.follow === undefined && words[0] === "promote")
    throw usageError(
      `${name} still follows the other cluster without spec.follow, and a promotion would freeze that cluster. To take over, set spec.follow again. For an independent copy, restore a backup into a new cluster`,
    );
  await runCtl(session, name, ["follow", ...words]);
}
