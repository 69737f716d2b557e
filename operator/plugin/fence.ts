/** `fence` and `unfence`: change the annotation on the cluster, and wait until the member has followed. */
import { QuorateError } from "../../src/base/errors.ts";
import type { QuorateCluster } from "../api/gen/types.ts";
import { sleep } from "../../src/process/time.ts";
import { FENCE_ANNOTATION, cannotFence, fencedMembers } from "../cluster/plan/fencing.ts";
import { KubeError } from "../kube/api.ts";
import { QUORATE_CLUSTER } from "../kube/resources.ts";
import type { Arguments } from "./arguments.ts";
import { type Session, changedCluster, clusterOf, refOf, usageError } from "./session.ts";

const POLL_MS = 1_000;

export async function setFence(session: Session, args: Arguments, fenced: boolean): Promise<void> {
  const [name = "", member = ""] = args.operands;
  const cluster = await clusterOf(session, name);
  // The annotation may name a member that is gone.
  const isStale = !fenced && fencedMembers(cluster.metadata.annotations).includes(member);
  if (!isStale && memberOf(cluster, member) === undefined)
    throw usageError(`${name} has no member ${member}`);
  await annotate(session, name, member, fenced);
  const done = fenced ? "is fenced: its pod and volume stay" : "serves again";
  if (args.wait) await awaitMember(session, args, fenced);
  session.out(args.wait ? `${member} ${done}\n` : `${member}\n`);
}

/** Repeated if somebody else changes the cluster at the same time, who may fence another member. */
async function annotate(
  session: Session,
  name: string,
  member: string,
  fenced: boolean,
): Promise<void> {
  for (;;) {
    const { metadata } = await changedCluster(session, name);
    const others = fencedMembers(metadata.annotations).filter((each) => each !== member);
    const names = fenced ? [...others, member] : others;
    const annotations = { [FENCE_ANNOTATION]: names.length === 0 ? null : names.join(",") };
    const { resourceVersion } = metadata;
    try {
      await session.api.mergePatch(QUORATE_CLUSTER, refOf(session, name), {
        metadata: { resourceVersion, annotations },
      });
      return;
    } catch (thrown) {
      if (!(thrown instanceof KubeError) || thrown.code !== "conflict") throw thrown;
    }
  }
}

async function awaitMember(session: Session, args: Arguments, fenced: boolean): Promise<void> {
  const [name = "", member = ""] = args.operands;
  const { time, signal } = session;
  const end = time.now() + args.timeoutMs;
  while (time.now() < end && !signal.aborted) {
    const cluster = await changedCluster(session, name);
    const { phase, ready } = memberOf(cluster, member) ?? {};
    if (fenced ? phase === "Fenced" : ready === true) return;
    const refusal = fenced ? refusalOf(cluster, member) : null;
    if (refusal !== null) {
      await annotate(session, name, member, false);
      throw new QuorateError("aborted", refusal);
    }
    await sleep(time, POLL_MS, signal);
  }
  const why = signal.aborted ? "interrupted" : `not finished after ${args.timeoutMs / 1000} s`;
  throw new QuorateError("aborted", `${why}; see kubectl quorate status ${name}`);
}

function memberOf(
  { status }: QuorateCluster,
  name: string,
): NonNullable<NonNullable<QuorateCluster["status"]>["members"]>[number] | undefined {
  return status?.members?.find((member) => member.name === name);
}

/** Why the operator does not fence this member; null if it has not refused. */
function refusalOf({ status }: QuorateCluster, member: string): string | null {
  const stalled = status?.conditions?.find(({ type }) => type === "Stalled");
  const parts = stalled?.status === "True" ? stalled.message.split("; ") : [];
  return parts.find((part) => part.startsWith(cannotFence(member))) ?? null;
}
