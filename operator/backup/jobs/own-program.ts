/**
 * Runs the operator's current program inside the members' image. A restore must use the members' own `quorate`, so that the
 * members can read its output. But the older `quorate-operator` in that image would ignore or reject this operator's flags. Pure.
 */
import { EXIT_PERMANENT, encodeResult } from "../../../src/backup/transfer/result.ts";
import type { RestoreRequest } from "../../cluster/model/backup-port.ts";
import { TRANSFER_CONTAINER } from "../../cluster/model/transfer-pod.ts";
import type { Container, Job } from "../objects.ts";

/** Where the Dockerfile puts the programs. */
const INSTALLED = "/opt/quorate";
const MOUNT = { name: "quorate-operator", mountPath: "/mnt/operator" };
const COMMAND = ["node", `${MOUNT.mountPath}/quorate/node/bin/quorate-operator.js`];

const IGNORES_ID = encodeResult({
  kind: "failure",
  reason: "Misconfigured",
  message: "the program in this image ignores clusterID: use a newer version",
});
/**
 * Runs the image's program, but fails if that program is from the release that accepts `--cluster-id` for an archive and then
 * ignores the flag.
 */
const SELECTING_COMMAND: readonly string[] = [
  "sh",
  "-c",
  `"$0" transfer verify --help | grep -q -e --cluster-id && exec "$0" "$@"
echo '${IGNORES_ID}'
exit ${EXIT_PERMANENT}`,
  "quorate-operator",
];

type Program = Pick<
  RestoreRequest,
  "programImage" | "isOwnProgram" | "origin" | "clusterId" | "pull" | "programPull"
>;

export function withProgram(job: Job, program: Program): Job {
  const { isOwnProgram, origin, clusterId } = program;
  if (isOwnProgram) return withOwnProgram(job, program);
  const wanted = origin !== null && "archive" in origin ? origin.archive.clusterId : undefined;
  if (wanted === undefined || wanted === clusterId) return job;
  const { metadata, spec: pod } = job.spec.template;
  const containers = pod.containers.map((each) =>
    each.name === TRANSFER_CONTAINER ? { ...each, command: SELECTING_COMMAND } : each,
  );
  return { ...job, spec: { ...job.spec, template: { metadata, spec: { ...pod, containers } } } };
}

/**
 * Returns the Job with an init container that copies the operator's program. The copy needs no network, which matters because a
 * service mesh gives init containers no network.
 */
function withOwnProgram(job: Job, { programImage, pull, programPull }: Program): Job {
  const { metadata, spec: pod } = job.spec.template;
  const transfer = pod.containers.find(({ name }) => name === TRANSFER_CONTAINER);
  if (transfer === undefined || transfer.image === programImage) return job;
  // The init container gets the same settings, because quotas and admission policies apply to every container.
  const { imagePullPolicy, resources, securityContext, volumeMounts = [] } = transfer;
  const copy: Container = {
    name: "copy-operator",
    image: programImage,
    // A policy that differs from `pull` was set in `jobTemplate`, and is kept.
    imagePullPolicy: imagePullPolicy === pull.pullPolicy ? programPull.pullPolicy : imagePullPolicy,
    command: ["cp"],
    args: ["-Rf", INSTALLED, MOUNT.mountPath],
    resources,
    securityContext,
    volumeMounts: [MOUNT],
  };
  const changed = { ...transfer, command: COMMAND, volumeMounts: [...volumeMounts, MOUNT] };
  const spec = {
    ...pod,
    initContainers: [...(pod.initContainers ?? []), copy],
    containers: pod.containers.map((each) => (each === transfer ? changed : each)),
    volumes: [...(pod.volumes ?? []), { name: MOUNT.name, emptyDir: { sizeLimit: "1Gi" } }],
  };
  return { ...job, spec: { ...job.spec, template: { metadata, spec } } };
}
