/** Implements the plugin's command `logs`, which prints the members' logs. With several pods, lines begin with the pod's name. */
import { QuorateError } from "../../src/base/errors.ts";
import * as flag from "../../src/process/flag.ts";
import { POD } from "../kube/resources.ts";
import { CLUSTER_LABEL } from "../cluster/model/names.ts";
import { KubeError, type KubeObject, type LogOptions } from "../kube/api.ts";
import { command } from "./command.ts";
import { type Session, clusterOf, refOf, usageError } from "./session.ts";

export const LOGS_COMMAND = command({
  words: "logs",
  usage: "CLUSTER [MEMBER] [--follow] [--previous] [--tail LINES]",
  help: "prints the logs of the members",
  flags: {
    follow: flag.boolean(false, "keep printing new lines", { short: "f" }),
    previous: flag.boolean(false, "print the logs from before the last restart", { short: "p" }),
    tail: flag.integer(null, "number of recent lines to print", { min: 1 }),
  },
  async run(session, flags, [cluster, member]) {
    await clusterOf(session, cluster); // throws if the cluster does not exist
    const pods = member === undefined ? await podsOf(session, cluster) : [member];
    if (pods.length === 0) throw usageError(`${cluster} has no pods`);
    const options: LogOptions = {
      container: "quorate",
      follow: flags.follow,
      previous: flags.previous,
      ...(flags.tail === null ? {} : { tailLines: flags.tail }),
    };
    const prefixed = pods.length > 1;
    let failures = 0;
    const printLog = async (pod: string): Promise<void> => {
      const prefix = prefixed ? `${pod} ` : "";
      for await (const line of logLines(session, pod, options, () => failures++))
        session.out(`${prefix}${line}\n`);
    };
    if (flags.follow) await Promise.all(pods.map(printLog));
    else for (const pod of pods) await printLog(pod);
    if (failures === pods.length)
      throw new QuorateError("unavailable", "could not read any log completely");
  },
});

/** Names of the cluster's pods, ordered by ordinal. */
export async function podsOf(session: Session, cluster: string): Promise<string[]> {
  const { namespace } = session;
  const labelSelector = `${CLUSTER_LABEL}=${cluster}`;
  const { items } = await session.api.list<KubeObject>(POD, { namespace, labelSelector });
  const names = items.map(({ metadata }) => metadata.name);
  return names.toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }));
}

/** Yields whole lines. If the log cannot be read, the last line is the error. */
export async function* logLines(
  session: Session,
  pod: string,
  options: LogOptions,
  onFailure: () => void = () => {},
): AsyncGenerator<string, void, undefined> {
  const decoder = new TextDecoder();
  let partialLine = "";
  try {
    for await (const chunk of session.api.logs(refOf(session, pod), options, session.signal)) {
      const lines = (partialLine + decoder.decode(chunk, { stream: true })).split("\n");
      partialLine = lines.pop() ?? "";
      yield* lines;
    }
  } catch (thrown) {
    if (session.signal.aborted) return;
    if (!(thrown instanceof KubeError)) throw thrown;
    onFailure();
    yield `(${thrown.message})`;
  }
  if (partialLine !== "") yield partialLine;
}
