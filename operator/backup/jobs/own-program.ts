/**
 * Makes the Jobs of a restore run the operator's own `quorate-operator` program inside the members' image.
 *
 * Every image has two programs: `quorate-operator` runs the Job, and calls `quorate` to write the data. A restore must use the
 * members' `quorate`, so that the members can read the data. But the members' image may be older than the operator, and its
 * `quorate-operator` would then ignore or reject newer flags. So an init container copies in the operator's own. Pure.
 */
import { EXIT_PERMANENT, encodeResult } from "../../../src/backup/transfer/result.ts";
import type { RestoreRequest } from "../../cluster/model/backup-port.ts";
import { TRANSFER_CONTAINER } from "../../cluster/model/transfer-pod.ts";
import type { Container, Job } from "../objects.ts";

/** Where the Dockerfile puts the programs. */
const INSTALLED = "/opt/quorate";
const MOUNT = { name: "quorate-operator", mountPath: "/mnt/operator" };
const COMMAND = ["node", `${MOUNT.mountPath}/quorate/node/bin/quorate-operator.js`];

const ID_IGNORED_RESULT = encodeResult({
  kind: "failure",
  reason: "Misconfigured",
  message: "the program in this image ignores clusterID: use a newer version",
});
/**
 * Runs the image's `quorate-operator` only if it honors `--cluster-id`, which selects one cluster's data in an archive. One
 * release accepts that flag and then ignores it. The script recognizes that release because the help of `verify` lacks the flag.
 */
const RUN_IF_ID_IS_HONORED: readonly string[] = [
  "sh",
  "-c",
  `"$0" transfer verify --help | grep -q -e --cluster-id && exec "$0" "$@"
echo '${ID_IGNORED_RESULT}'
exit ${EXIT_PERMANENT}`,
  "quorate-operator",
];

type Program = Pick<
  RestoreRequest,
  "programImage" | "isOwnProgram" | "origin" | "clusterId" | "pull" | "programPull"
>;

/**
 * Returns the Job with the command that it should run. Normally that is the operator's own program. `isOwnProgram` is false if
 * the cluster's `jobTemplate` names another image, or if the operator's image is not available to the Job. The Job then runs the
 * program in its own image, which may be from an earlier release.
 */
export function withProgram(job: Job, program: Program): Job {
  const { isOwnProgram, origin, clusterId } = program;
  if (isOwnProgram) return withOwnProgram(job, program);
  const requestedId = origin !== null && "archive" in origin ? origin.archive.clusterId : undefined;
  // The cluster's own ID is merely the default, so the program has to honor `--cluster-id` only for another ID.
  const selectsOtherCluster = requestedId !== undefined && requestedId !== clusterId;
  if (!selectsOtherCluster) return job;
  const { metadata, spec: pod } = job.spec.template;
  const containers = pod.containers.map((each) =>
    each.name === TRANSFER_CONTAINER ? { ...each, command: RUN_IF_ID_IS_HONORED } : each,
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
  // `pull` is for the members' image, and `programPull` is for the operator's. A policy from `jobTemplate` applies to both.
  const isPolicyFromTemplate = imagePullPolicy !== pull.pullPolicy;
  const copy: Container = {
    name: "copy-operator",
    image: programImage,
    imagePullPolicy: isPolicyFromTemplate ? imagePullPolicy : programPull.pullPolicy,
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
