/** An application's pod: runs one command, such as `quorate ctl` with the Secret of a QuorateUser. */
import { POD } from "../../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef } from "../../../operator/kube/api.ts";
import { api, eventually } from "./api.ts";
import { IMAGE } from "./image.ts";

interface PodObject extends KubeObject {
  readonly spec: object;
  readonly status?: { readonly phase?: string };
}

const LOGIN = ["--cacert=/login/ca.crt", "--cert=/login/tls.crt", "--key=/login/tls.key"];

export interface Outcome {
  readonly succeeded: boolean;
  readonly output: string;
}

export async function runWithSecret(
  cluster: ObjectRef,
  pod: string,
  secretName: string,
  words: readonly string[],
): Promise<Outcome> {
  const container = {
    args: ["ctl", `--endpoints=https://${cluster.name}-client:2379`, ...LOGIN, ...words],
    volumeMounts: [{ name: "login", mountPath: "/login", readOnly: true }],
  };
  const volumes = [{ name: "login", secret: { secretName } }];
  return await runInPod(cluster.namespace ?? "", pod, container, { volumes });
}

/** Runs the image under test until it ends, with these further fields of its container and of the pod's spec. */
export async function runInPod(
  namespace: string,
  pod: string,
  container: object,
  spec: object,
): Promise<Outcome> {
  const ref = { namespace, name: pod };
  await api.create<PodObject>(POD, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: pod, namespace },
    spec: {
      restartPolicy: "Never",
      automountServiceAccountToken: false,
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 65532,
        seccompProfile: { type: "RuntimeDefault" },
      },
      containers: [
        {
          name: "app",
          image: IMAGE.name,
          imagePullPolicy: "IfNotPresent",
          securityContext: {
            allowPrivilegeEscalation: false,
            capabilities: { drop: ["ALL"] },
          },
          ...container,
        },
      ],
      ...spec,
    },
  });
  const ended = await eventually<PodObject>(
    `the pod ${pod} has ended`,
    POD,
    ref,
    (found) => found?.status?.phase === "Succeeded" || found?.status?.phase === "Failed",
    60_000,
  );
  let output = "";
  for await (const chunk of api.logs(ref, { container: "app" }, AbortSignal.timeout(10_000)))
    output += Buffer.from(chunk).toString();
  return { succeeded: ended?.status?.phase === "Succeeded", output };
}
