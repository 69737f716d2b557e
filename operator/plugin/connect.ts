/** Connects the kubectl plugin to the API server that its flags and the kubeconfig name. */
import { QUORATE_VERSION } from "../../src/base/version.ts";
import type { FlagValues } from "../../src/process/flag.ts";
import { systemTime } from "../../src/process/time.ts";
import { KubeClient } from "../kube/client.ts";
import { Credentials } from "../kube/credentials.ts";
import type { CONNECTION_FLAGS } from "./command.ts";

export interface ApiConnection {
  readonly api: KubeClient;
  readonly namespace: string;
  close(): Promise<void>;
}

/** Throws a `QuorateError` ("configuration") if there is no usable kubeconfig. */
export function connectApi(flags: FlagValues<typeof CONNECTION_FLAGS>): ApiConnection {
  const credentials = new Credentials(
    {
      ...(flags.kubeconfig === null ? {} : { kubeconfig: flags.kubeconfig }),
      ...(flags.context === null ? {} : { context: flags.context }),
    },
    systemTime,
  );
  const api = new KubeClient({
    credentials,
    time: systemTime,
    userAgent: `kubectl-quorate/${QUORATE_VERSION}`,
    fieldManager: "kubectl-quorate",
  });
  return {
    api,
    namespace: flags.namespace ?? credentials.namespace ?? "default",
    close: async () => await credentials.close(),
  };
}
