/**
 * Runs the operator's program in the image of the members. Only their `quorate` writes data that they can certainly read, but an
 * older `quorate-operator` would ignore or reject what this operator asks of it. Pure.
 */
import { TRANSFER_CONTAINER } from "../../cluster/model/transfer-pod.ts";
import type { Container, Job } from "../objects.ts";

/** Where the Dockerfile puts the programs. */
const INSTALLED = "/opt/quorate";
const MOUNT = { name: "quorate-operator", mountPath: "/mnt/operator" };
const COMMAND = ["node", `${MOUNT.mountPath}/quorate/node/bin/quorate-operator.js`];

/** Adds an init container that copies the program. It needs no network, which a service mesh would not give it. */
export function withOwnProgram(job: Job, operatorImage: string): Job {
  const { metadata, spec: pod } = job.spec.template;
  const transfer = pod.containers.find(({ name }) => name === TRANSFER_CONTAINER);
  if (transfer === undefined || transfer.image === operatorImage) return job;
  // Quotas and admission policies ask the same of every container.
  const { imagePullPolicy, resources, securityContext, volumeMounts = [] } = transfer;
  const copy: Container = {
    name: "copy-operator",
    image: operatorImage,
    imagePullPolicy,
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
