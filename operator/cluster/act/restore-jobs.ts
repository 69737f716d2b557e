/**
 * Carries out the actions that create and delete the objects of a restore: the first member's claim, and the Jobs that
 * ../model/backup-port.ts describes. A restore fills only the first member's volume, and the other members then join.
 */
import { assertDefined } from "../../../src/base/assert.ts";
import { quantityOf } from "../../api/quantity.ts";
import { JOB, PERSISTENT_VOLUME_CLAIM, VOLUME_SNAPSHOT } from "../../kube/resources.ts";
import { DATA_DIR, MEMBER_DIR } from "../objects/layout.ts";
import {
  jobTemplateOf,
  nodeJobTemplateOf,
  onlyNode,
  volumeJobTemplateOf,
} from "../objects/job-template.ts";
import { ownerOf } from "../objects/owned.ts";
import { pullSettingsOf, restoreImagesOf } from "../objects/restore-images.ts";
import { buildClaim } from "../objects/stateful-set.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { type Journal, templateSource, type Operation } from "../model/journal.ts";
import type { Claim, NodeTerm } from "../model/kube-types.ts";
import { COPY_ANNOTATION, claimName, labelsOf, podName, restoreJobName } from "../model/names.ts";
import type {
  JobBase,
  JobProgram,
  JobRequest,
  RestoreJob,
  VolumeCopy,
} from "../model/backup-port.ts";
import { peerUrlOf } from "../model/cluster-view.ts";
import { readVolumeNodeTerms } from "../observe/volumes.ts";
import { firstRevisionOf, minRevisionOf } from "../plan/restore/reached-revision.ts";
import { incarnationOf } from "../plan/restore/restore-job.ts";
import { setAsidePath } from "../plan/restore/set-aside.ts";
import { type Actor, type Handler, type Handlers, refTo } from "./actor.ts";

export const RESTORE_HANDLERS = {
  createClaim: duringRestore(({ kube, observed: { cluster } }, { ordinal, copy }, { accepted }) => {
    const { name, namespace = "" } = cluster.metadata;
    const { size, volumeAttributesClassName } = accepted.spec.storage;
    const claim = buildClaim(cluster, accepted.spec, size, volumeAttributesClassName);
    claim.metadata = { ...claim.metadata, namespace, name: claimName(name, ordinal) };
    return kube.create(
      PERSISTENT_VOLUME_CLAIM,
      copy === null ? claim : withSnapshotSource(claim, size, copy),
    );
  }),
  createJob: duringRestore(async (actor, { job }, journal, operation) => {
    const template = await templateOf(actor, journal, job);
    await actor.restores.createJob(requestOf(actor.observed, journal, operation, job, template));
  }),
  deleteJob: ({ kube, observed }, { name }) =>
    kube.delete(JOB, refTo(observed, name), { propagation: "Background" }),
} satisfies Partial<Handlers>;

/** Wraps a handler so that it gets the journal and the restore operation. The handler is skipped if no restore is in progress. */
function duringRestore<HandledAction>(
  handle: (
    actor: Actor,
    action: HandledAction,
    journal: Journal,
    operation: Operation<"Restore">,
  ) => Promise<unknown>,
): Handler<HandledAction> {
  return async (actor, action) => {
    const { document } = assertDefined(actor.observed.journal, "a restore has a journal");
    const { operation } = document;
    if (operation?.type === "Restore") await handle(actor, action, document, operation);
  };
}

/**
 * Returns the claim with a VolumeSnapshot as its data source. The claim grows to the snapshot's size if necessary, because
 * storage providers create no smaller volume from it.
 */
function withSnapshotSource(
  claim: Claim,
  size: string | number,
  { name, bytes }: VolumeCopy,
): Claim {
  const storage = bytes !== null && bytes > quantityOf(size) ? String(bytes) : String(size);
  const { group: apiGroup, kind } = VOLUME_SNAPSHOT;
  const annotations = { ...claim.metadata.annotations, [COPY_ANNOTATION]: name };
  return {
    ...claim,
    metadata: { ...claim.metadata, annotations },
    spec: {
      ...claim.spec,
      dataSource: { apiGroup, kind, name },
      resources: { requests: { storage } },
    },
  };
}

/**
 * Returns the nodes that can mount the first member's volume. If the PersistentVolume cannot be read, only the member's current
 * node is known to qualify.
 */
async function nodesOfFirstVolume(
  { kube, observed }: Actor,
  node: string,
): Promise<readonly NodeTerm[]> {
  const claim = observed.claims.get(claimName(observed.cluster.metadata.name, 0));
  const volume = claim?.spec?.volumeName;
  const nodeTerms = volume === undefined ? null : await readVolumeNodeTerms(kube, volume);
  return nodeTerms ?? onlyNode(node);
}

/** Returns the settings of the Job's pod, which include where it may run. */
async function templateOf(
  actor: Actor,
  journal: Journal,
  job: RestoreJob,
): Promise<JobBase["template"]> {
  const { cluster } = actor.observed;
  const { podTemplate } = templateSource(journal).spec;
  if (job.purpose === "restore") return volumeJobTemplateOf(cluster, podTemplate);
  return job.purpose === "check" && job.node !== undefined
    ? nodeJobTemplateOf(cluster, podTemplate, await nodesOfFirstVolume(actor, job.node))
    : jobTemplateOf(cluster, podTemplate);
}

/**
 * Returns how a Job reads the snapshot: with which images, and through which relay. A Job uses two programs, which may come from
 * different images:
 *
 * - `quorate-operator` runs the Job, and comes from `programImage`. That is normally the operator's own image (`isOwnProgram`).
 * - `quorate` writes the data, and comes from `image`. That is normally the members' image, so that they can read the data.
 */
function programOf(
  observed: ObservedState,
  journal: Journal,
  operation: Operation<"Restore">,
  { purpose }: RestoreJob,
): JobProgram {
  const { stage, isRelayed, lacksOperatorImage } = operation;
  const { cluster, defaults } = observed;
  const { image: memberImage, programImage } = restoreImagesOf(
    observed,
    journal,
    lacksOperatorImage,
  );
  // A search, a relay, and the stage `Replace` build no data, so they do not need the members' image.
  const buildsNothing = purpose === "search" || purpose === "relay" || stage === "Replace";
  const image = buildsNothing ? programImage : memberImage;
  return {
    image,
    programImage,
    isOwnProgram: programImage === defaults.image,
    clusterId: journal.clusterId,
    pull: pullSettingsOf(observed, journal, image),
    programPull: pullSettingsOf(observed, journal, programImage),
    relay:
      isRelayed === true
        ? restoreJobName(cluster.metadata.name, operation, { purpose: "relay" })
        : undefined,
  };
}

function requestOf(
  observed: ObservedState,
  journal: Journal,
  operation: Operation<"Restore">,
  job: RestoreJob,
  template: JobBase["template"],
): JobRequest {
  const { cluster } = observed;
  const { name, namespace = "" } = cluster.metadata;
  const { setAside } = operation.source;
  return {
    ...job,
    ...programOf(observed, journal, operation, job),
    namespace,
    name: restoreJobName(name, operation, job),
    owner: ownerOf(cluster),
    labels: labelsOf(name),
    template,
    assignsIds: templateSource(journal).pinned.assignsIds === true,
    hasNetworkPolicy: journal.accepted.spec.networkPolicy === "Enabled",
    stage: operation.stage,
    setAside: setAside === undefined ? undefined : setAsidePath(setAside),
    claimName: claimName(name, 0),
    mountPath: DATA_DIR,
    dataDir: MEMBER_DIR,
    nonce: operation.nonce,
    inPlace: operation.inPlace,
    // The identity of the restored cluster and its first member. `token` is the value of `--initial-cluster-token`.
    member: podName(name, 0),
    peerUrl: peerUrlOf(observed, journal, 0),
    token: `${namespace}/${name}`,
    incarnation: incarnationOf(journal, operation),
    minRevision: (operation.inPlace ? minRevisionOf : firstRevisionOf)(journal, observed.now),
  };
}
