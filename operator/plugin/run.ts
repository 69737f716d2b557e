/** Runs one command of the plugin. */
import { unreachable } from "../../src/base/assert.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { KubeError } from "../kube/api.ts";
import { showArchive } from "./archive.ts";
import type { Arguments } from "./arguments.ts";
import * as ask from "./ask.ts";
import { runCtl } from "./ctl.ts";
import { demote } from "./demote.ts";
import { setFence } from "./fence.ts";
import { runFollow } from "./take-over.ts";
import { showLogs } from "./logs.ts";
import { writeReport } from "./report.ts";
import type { Session } from "./session.ts";
import { showMembers, showStatus } from "./show.ts";

/** Throws a `QuorateError` with a message for the user, or a `KubeError`. */
export async function run(session: Session, args: Arguments): Promise<void> {
  for (const flag of args.ignored) session.note(`Warning: ${args.command} ignores --${flag}`);
  try {
    await dispatch(session, args);
  } catch (thrown) {
    // "Not found" without an object's name means that the API server does not know the kind.
    if (!(thrown instanceof KubeError && thrown.code === "notFound" && thrown.object === null))
      throw thrown;
    throw new QuorateError(
      "configuration",
      "this Kubernetes cluster does not have Quorate's custom resources: install the operator first",
      thrown,
    );
  }
}

async function dispatch(session: Session, args: Arguments): Promise<void> {
  switch (args.command) {
    case "status":
      return await showStatus(session, args);
    case "members":
      return await showMembers(session, args);
    case "backup":
      return await ask.backup(session, args);
    case "restore":
      return await ask.restore(session, args);
    case "archive":
      return await showArchive(session, args);
    case "follow":
    case "switch":
    case "promote":
      return await runFollow(session, args, args.command);
    case "demote":
      return await demote(session, args);
    case "move-leader":
      return await ask.moveLeader(session, args);
    case "defrag":
      return await ask.defragment(session, args);
    case "replace":
      return await ask.replaceMember(session, args);
    case "recover":
      return await ask.recover(session, args);
    case "pause":
      return await ask.setPaused(session, args, true);
    case "resume":
      return await ask.setPaused(session, args, false);
    case "fence":
      return await setFence(session, args, true);
    case "unfence":
      return await setFence(session, args, false);
    case "ctl":
      return await runCtl(session, args);
    case "logs":
      return await showLogs(session, args);
    case "report":
      return await writeReport(session, args);
    default:
      return unreachable(args.command);
  }
}
