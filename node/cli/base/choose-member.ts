/** Chooses the member from which `snapshot save` downloads, if an environment variable or DNS lists several endpoints. */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Client } from "../../../src/client/client.ts";
import type { CommandIo } from "./command-io.ts";

/**
 * Returns the endpoint of the voting member that has applied the most entries, because another member may be cut off and have old
 * data. Closes the clients that it gets from `clientOf`.
 */
export async function chooseMember(
  listed: readonly string[],
  clientOf: (endpoint: string) => Client | Promise<Client>,
  io: CommandIo,
): Promise<string> {
  const [first = ""] = listed;
  if (listed.length < 2) return first;
  const answers = await Promise.all(
    listed.map(async (endpoint) => {
      await using client = await clientOf(endpoint);
      const status = await client.maintenance.status({ signal: io.signal }).catch(() => null);
      return status === null ? [] : [{ endpoint, ...status }];
    }),
  );
  const voters = answers.flat().filter(({ isLearner }) => !isLearner);
  if (new Set(voters.map(({ header }) => header?.clusterId)).size > 1)
    throw new QuorateError(
      "configuration",
      `the endpoints ${listed.join(", ")} belong to different clusters: name one with --endpoints`,
    );
  const [mostAdvanced] = voters.toSorted((a, b) => b.raftAppliedIndex - a.raftAppliedIndex);
  // If no voting member answers, use the first endpoint. If the download then fails, its error says why.
  const endpoint = mostAdvanced?.endpoint ?? first;
  io.stderr.write(`taking the snapshot from ${endpoint}\n`);
  return endpoint;
}
