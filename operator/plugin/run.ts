/** Runs one command of the plugin. */
import { QuorateError } from "../../src/base/errors.ts";
import { KubeError } from "../kube/api.ts";
import type { Arguments } from "./arguments.ts";
import type { Session } from "./session.ts";

/** Throws a `QuorateError` with a message for the user, or a `KubeError`. */
export async function run(session: Session, args: Arguments): Promise<void> {
  const { command, flags, operands } = args;
  try {
    await command.run(session, flags, operands);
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
