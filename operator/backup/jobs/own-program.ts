/**
 * Makes the Jobs of a restore run the operator's own `quorate-operator` program inside the members' image.
 *
 * Every image has two programs: `quorate-operator` runs the Job, and calls `quorate` to write the data. A restore must use the
 * members' `quorate`, so that the members can read the data. But the members' image may be older than the operator, and its
 * `quorate-operator` would then ignore or reject newer flags. So an init container copies that program from the operator's image.
 * If that is impossible, two scripts here make up for what an older program lacks. Add no more of them. The functions are pure.
 */
import { BUMP_REVISION } from "../../../src/api/bump-revision.ts";
import { EXIT_PERMANENT, encodeResult } from "../../../src/backup/transfer/result.ts";
import type {
  JobProgram,
  RestoreTarget,
  SnapshotLocation,
} from "../../cluster/model/backup-port.ts";
import { TRANSFER_CONTAINER } from "../../cluster/model/transfer-pod.ts";
import type { Container, Job } from "../objects.ts";
import { type Attached, NOTHING } from "./attached.ts";

/** Where the Dockerfile puts the programs. */
const INSTALL_DIR = "/opt/quorate";
const MOUNT = { name: "quorate-operator", mountPath: "/mnt/operator" };
const RUN_COPIED_PROGRAM = ["node", `${MOUNT.mountPath}/quorate/node/bin/quorate-operator.js`];

const ID_IGNORED_RESULT = encodeResult({
  kind: "failure",
  reason: "Misconfigured",
  message: "the program in this image ignores clusterID: use a newer version",
});
/**
 * Runs the image's `quorate-operator` only if it honors `--cluster-id`, which selects one cluster's data in an archive. One
 * release accepts that flag and then ignores it. The script recognizes that release because the help of `verify` lacks the flag,
 * and then reports a permanent failure. In the script, `$0` is `quorate-operator`, and `$@` is the container's arguments.
 */
const RUN_IF_ID_IS_HONORED: string[] = [
  "sh",
  "-c",
  `"$0" transfer verify --help | grep -q -e --cluster-id && exec "$0" "$@"
echo '${ID_IGNORED_RESULT}'
exit ${EXIT_PERMANENT}`,
  "quorate-operator",
];

export type ProgramSettings = JobProgram & { readonly origin: SnapshotLocation | null };
type RaiseInput = RestoreTarget & Pick<ProgramSettings, "origin" | "isOwnProgram">;

/**
 * Returns the Job with the command that it should run. Normally that is the operator's own program. `isOwnProgram` is false if
 * the cluster's `jobTemplate` names another image, or if the operator's image is not available to the Job. The Job then runs the
 * program that is installed in its image, which may be from an earlier release.
 */
export function withProgram(job: Job, program: ProgramSettings): Job {
  const { isOwnProgram, origin, clusterId } = program;
  if (isOwnProgram) return withOwnProgram(job, program);
  const requestedId = origin !== null && "archive" in origin ? origin.archive.clusterId : undefined;
  // When a cluster is restored from its own archive, the requested ID defaults to that cluster's ID, so the user may not have
  // asked for it. Only another ID is certainly the user's choice, which the program must not ignore.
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
function withOwnProgram(job: Job, { programImage, pull, programPull }: ProgramSettings): Job {
  const { metadata, spec: pod } = job.spec.template;
  const transfer = pod.containers.find(({ name }) => name === TRANSFER_CONTAINER);
  if (transfer === undefined || transfer.image === programImage) return job;
  // The init container gets the same settings, because quotas and admission policies apply to every container.
  const { imagePullPolicy, resources = {}, securityContext = {}, volumeMounts = [] } = transfer;
  // The container was built with the pull policy of the members' image (`pull`). If it has another one now, `jobTemplate` has set
  // that, and it applies to the init container too. Otherwise the policy of the operator's image (`programPull`) applies.
  const isPolicyFromTemplate = imagePullPolicy !== pull.pullPolicy;
  const policy = isPolicyFromTemplate ? imagePullPolicy : programPull.pullPolicy;
  const initContainer: Container = {
    name: "copy-operator",
    image: programImage,
    ...(policy === undefined ? {} : { imagePullPolicy: policy }),
    command: ["cp"],
    args: ["-Rf", INSTALL_DIR, MOUNT.mountPath],
    resources,
    securityContext,
    volumeMounts: [MOUNT],
  };
  const transferWithCopy = {
    ...transfer,
    command: RUN_COPIED_PROGRAM,
    volumeMounts: [...volumeMounts, MOUNT],
  };
  const spec = {
    ...pod,
    initContainers: [...(pod.initContainers ?? []), initContainer],
    containers: pod.containers.map((each) => (each === transfer ? transferWithCopy : each)),
    volumes: [...(pod.volumes ?? []), { name: MOUNT.name, emptyDir: { sizeLimit: "1Gi" } }],
  };
  return { ...job, spec: { ...job.spec, template: { metadata, spec } } };
}

/**
 * Runs `quorate snapshot restore` with the script's arguments. If the revision is below $MIN_REVISION, deletes the result and
 * builds it again. The second `--bump-revision` overrides the first.
 */
const RAISE_SCRIPT = `built=$(quorate "$@") || exit
revision=\${built##*'"revision":'}
revision=\${revision%%[!0-9]*}
if [ "$revision" -ge "$MIN_REVISION" ]; then echo "$built"; exit; fi
for word; do case $word in --data-dir=*) rm -r "\${word#*=}" || exit;; esac; done
exec quorate "$@" --bump-revision=$((MIN_REVISION - revision + ${BUMP_REVISION}))`;
/** `--quorate` is split at spaces, so the script is in a variable, and a tab separates the words of the shell's command. */
const RUN_RAISE_SCRIPT = 'sh -c eval\t"$RAISE_REVISION" quorate';

/**
 * Makes a restore Job end at a minimum revision, whichever release its `quorate-operator` is from.
 *
 * A program of an earlier release can only add to the snapshot's revision, which the operator does not know. Adding the minimum
 * itself would double the revision with each restore of a recent backup. But every release has the flag `--quorate`, the command
 * that builds the data. So such a program gets a script as that command, and the script computes the bump.
 */
export function attachRaise(input: RaiseInput): Attached {
  const { minRevision = 0, isOwnProgram, origin, stage } = input;
  const willFollow = origin !== null && "followed" in origin;
  if (minRevision === 0 || willFollow || stage === "Replace") return NOTHING;
  if (isOwnProgram) return { ...NOTHING, args: [`--raise-to=${minRevision}`] };
  const env = [
    { name: "MIN_REVISION", value: String(minRevision) },
    { name: "RAISE_REVISION", value: RAISE_SCRIPT },
  ];
  return { ...NOTHING, args: [`--quorate=${RUN_RAISE_SCRIPT}`], env };
}
