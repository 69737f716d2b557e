/**
 * Implements the `follow` commands, for a cluster that follows another one. In a switch, the followed cluster is frozen, so that
 * it rejects writes, and the following cluster takes over. etcdctl has none of these commands.
 */
import { FollowSource, FollowState } from "../../../src/api/gen/command.ts";
import type { FollowPromoteResponse, FollowStatusResponse } from "../../../src/api/gen/follow.ts";
import { Follow } from "../../../src/api/gen/methods.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import { durationText } from "../../../src/base/time-text.ts";
import type { Client } from "../../../src/client/client.ts";
import { ClientError } from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import { command } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { check } from "./follow-check.ts";
import { MESSAGE_FORMATS } from "./globals.ts";

/** If the connection is lost during a switch, the next leader completes or cancels the switch within this time. */
const OUTCOME_MS_MAX = 60_000;
const OUTCOME_POLL_MS = 500;

async function fetchStatus(client: Client): Promise<FollowStatusResponse> {
  return await client.call(Follow.status, {}, "read");
}

function describeStatus(answer: FollowStatusResponse): string {
  const follow = assertDefined(answer.follow, "a status tells how the cluster follows");
  const problem = answer.problem === "" ? "" : `Problem: ${answer.problem}\n`;
  const remarks = answer.warning === "" ? problem : `${problem}Warning: ${answer.warning}\n`;
  if (follow.state === FollowState.off) {
    const role = answer.isFrozen ? "is frozen" : "takes writes";
    // `endedIndex` is the log entry at which this cluster stopped following, or 0 if there is none.
    if (follow.endedIndex === 0)
      return `This cluster ${role}, and has never followed another one.\n${remarks}`;
    return `This cluster ${role}. It has followed the cluster ${follow.clusterId.toString(16)}.\n${remarks}`;
  }
  const kind = follow.source === FollowSource.etcd ? "etcd" : "Quorate";
  const id = follow.clusterId === 0n ? "that was not reached yet" : follow.clusterId.toString(16);
  const lines = [`Follows the ${kind} cluster ${id}`];
  const revision = answer.header?.revision ?? 0;
  // A negative lag means that the lag is unknown.
  if (answer.lagMs >= 0) {
    const behind = Math.max(0, answer.sourceRevision - revision);
    lines.push(`behind by ${behind} revisions, ${durationText(answer.lagMs)}`);
  }
  if (answer.hashEqualRevision > 0)
    lines.push(`data equal at revision ${answer.hashEqualRevision}`);
  return `${lines.join(", ")}\n${remarks}`;
}

/**
 * Waits for the outcome of a switch whose leader was lost. Returns the status text if the switch was completed, and rejects if it
 * was canceled or the outcome stays unknown.
 */
async function awaitSwitchOutcome(client: Client): Promise<string> {
  const deadlineMs = performance.now() + OUTCOME_MS_MAX;
  let whyUnknown = "no leader has completed or canceled it";
  while (performance.now() < deadlineMs) {
    try {
      const answer = await fetchStatus(client);
      const {
        state,
        freezeId,
        thaws: isLiftingFreeze,
      } = assertDefined(answer.follow, "a status tells how");
      if (state === FollowState.off) return describeStatus(answer);
      // This cluster still follows. The switch is canceled if it never froze the other cluster, or if the leader has given up and
      // is lifting that freeze. While the status reports a problem, though, the other cluster may still be frozen.
      const hasNeverFrozen = freezeId === 0n;
      if ((hasNeverFrozen || isLiftingFreeze) && answer.problem === "")
        throw new CtlError(
          Exit.error,
          "the switch was canceled: the other cluster takes writes again",
        );
    } catch (thrown) {
      if (thrown instanceof CtlError) throw thrown;
      whyUnknown = messageOf(thrown);
    }
    await new Promise((resolve) => setTimeout(resolve, OUTCOME_POLL_MS));
  }
  throw new CtlError(
    Exit.error,
    `the outcome of the switch is unknown: ${whyUnknown}.\nThe other cluster may refuse writes until this one has a leader again: start its members, and see 'follow status'`,
  );
}

/** Describes which writes of the followed cluster may be missing here after a promotion. */
function describeLoss({ asOfUnixMs, revision, sourceRevision }: FollowPromoteResponse): string {
  const missing = sourceRevision - revision;
  const missingNote = missing > 0 ? ` At least ${missing} revisions are missing.` : "";
  if (asOfUnixMs === 0) return `It is not known how current its data is.${missingNote}`;
  const time = new Date(asOfUnixMs).toISOString();
  return `It has everything that the other cluster had at ${time}. Later writes there may be lost.${missingNote}`;
}

export const FOLLOW_COMMANDS = [
  command({
    words: "follow check",
    help: "checks whether another cluster can follow the cluster at --endpoints",
    formats: ["simple", "json"],
    misuse: "follow check command accepts no arguments",
    run: check,
  }),
  command({
    words: "follow status",
    help: "prints the cluster that this cluster follows, and the replication lag",
    formats: MESSAGE_FORMATS,
    misuse: "follow status command accepts no arguments",
    async run(ctl) {
      const answer = await fetchStatus(await ctl.client());
      ctl.show({ message: ["FollowStatusResponse", answer], simple: () => describeStatus(answer) });
      return answer.problem === "" ? Exit.success : Exit.error;
    },
  }),
  command({
    words: "follow switch",
    help: "makes this standby take over writes from the cluster that it follows",
    flags: {
      "max-freeze": flag.duration(
        "10s",
        "cancel the switch if both clusters have rejected writes for this long",
      ),
    },
    formats: MESSAGE_FORMATS,
    misuse: "follow switch command accepts no arguments",
    async run(ctl) {
      const client = await ctl.client();
      const maxFreezeMs = ctl.flags["max-freeze"];
      const noTimeouts = { ...ctl.unlimited, attemptTimeoutMs: Number.POSITIVE_INFINITY };
      try {
        const answer = await client.call(Follow.switch, { maxFreezeMs }, "write", noTimeouts);
        const { revision, refusedMs } = answer;
        ctl.show({
          message: ["FollowSwitchResponse", answer],
          simple: () =>
            `This cluster takes writes, from revision ${revision + 1} on. Both clusters refused them for ${durationText(refusedMs)}.\nThe other one stays frozen: send its clients here.\n`,
        });
        for (const warning of answer.warnings) ctl.warn(warning);
      } catch (thrown) {
        if (!(thrown instanceof ClientError) || !thrown.outcomeUnknown) throw thrown;
        ctl.warn(
          `The connection was lost during the switch (${messageOf(thrown)}). Waiting for a leader.`,
        );
        ctl.print(await awaitSwitchOutcome(client));
      }
    },
  }),
  command({
    words: "follow promote",
    help: "makes this standby take over from a lost cluster, and freezes that cluster if it returns",
    flags: {
      "acknowledge-data-loss": flag.boolean(
        false,
        "confirm that the last writes of the followed cluster may be lost",
      ),
    },
    formats: MESSAGE_FORMATS,
    misuse: "follow promote command accepts no arguments",
    async run(ctl) {
      if (!ctl.flags["acknowledge-data-loss"]) {
        throw new CtlError(
          Exit.badArgs,
          "the last writes of the other cluster may be missing here. That cluster is frozen as soon as this one reaches it. If it still runs, use 'follow switch'. For an independent copy, restore a snapshot instead. Otherwise, confirm with --acknowledge-data-loss",
        );
      }
      const answer = await (await ctl.client()).call(Follow.promote, {}, "write");
      const { revision, raisedRevision, warnings } = answer;
      // A promotion may raise the revision past those that the other cluster may have used. `raisedRevision` is 0 if it did not.
      const nextRevision = Math.max(revision, raisedRevision) + 1;
      const compactionNote =
        raisedRevision === 0 ? "" : " Earlier revisions are compacted, so watches start again.";
      ctl.show({
        message: ["FollowPromoteResponse", answer],
        simple: () =>
          `This cluster takes writes, from revision ${nextRevision} on.${compactionNote}\n${describeLoss(answer)}\n`,
      });
      for (const warning of warnings) ctl.warn(warning);
    },
  }),
  command({
    words: "follow begin",
    help: "after a switch, makes this former primary follow the cluster that has taken over",
    formats: MESSAGE_FORMATS,
    misuse: "follow begin command accepts no arguments",
    async run(ctl) {
      const client = await ctl.client();
      const noTimeouts = { ...ctl.unlimited, attemptTimeoutMs: Number.POSITIVE_INFINITY };
      const answer = await client.call(Follow.begin, {}, "write", noTimeouts);
      const { clusterId } = assertDefined(answer.follow, "an answer tells which cluster it is");
      ctl.show({
        message: ["FollowBeginResponse", answer],
        simple: () => `This cluster follows the cluster ${clusterId.toString(16)}.\n`,
      });
    },
  }),
];
