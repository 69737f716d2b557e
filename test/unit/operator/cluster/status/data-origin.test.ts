import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { DISMISSED_ANNOTATION } from "../../../../../operator/cluster/model/lineage.ts";
import { buildHistoryLeftBehind } from "../../../../../operator/cluster/status/data-origin.ts";
import { lastStateOf } from "../../../../../src/backup/succession-notes.ts";

const END = "2026-12-19T10:14:59.750Z";

/** Returns the message of the cluster "abc", whose archive has an earlier history with that ID. */
function messageOf(end: string, annotations = {}, more = {}): string | undefined {
  const leftBehind = [
    { ...lastStateOf({ clusterId: "abc", toMs: Date.parse(end), revision: 9 }), ...more },
  ];
  return buildHistoryLeftBehind({
    cluster: { metadata: { name: "kv", namespace: "data", annotations } },
    journal: { document: { clusterId: "abc" } },
    archive: { status: { leftBehind } },
    backups: [],
  })?.message;
}

describe("a history that a cluster has left behind by going back to older disks", () => {
  it("is restored up to its last millisecond", () => {
    assert.ok(messageOf(END)?.includes(`--at ${END} `), messageOf(END));
  });

  it("is dismissed by its ID alone, unless the archiver has used that for an earlier state", () => {
    const annotations = { [DISMISSED_ANNOTATION]: "abc" };
    assert.equal(messageOf(END, annotations), undefined);
    assert.ok(messageOf(END, annotations, { afterDismissal: true })?.endsWith(`abc@${END}`));
  });

  it("is dismissed without dismissing the next one", () => {
    const [, dismissed] = messageOf(END)?.split(`${DISMISSED_ANNOTATION}=`) ?? [];
    const annotations = { [DISMISSED_ANNOTATION]: dismissed };
    assert.equal(messageOf(END, annotations), undefined);
    assert.match(messageOf("2026-12-24T08:00:00Z", annotations) ?? "", /did not get the data/);
  });
});

describe("several clusters that were left behind", () => {
  const state = (clusterID: string, hour: number, revision: number) => ({
    clusterID,
    time: `2026-12-19T1${hour}:00:00.000Z`,
    revision,
  });
  const inArchive = [state("e", 2, 1), state("b", 3, 5000)];
  const inBackups = [state("a", 1, 70), state("e", 2, 1), state("b", 4, 4000)];
  const leftBehind = inBackups.map((each) => ({ ...each, key: each.clusterID }));
  const build = (annotations = {}) =>
    buildHistoryLeftBehind({
      cluster: { metadata: { name: "kv", namespace: "data", uid: "u", annotations } },
      journal: { document: { clusterId: "c" } },
      archive: { status: { leftBehind: inArchive } },
      backups: [
        {
          spec: { destination: { storeRef: { name: "s3" } } },
          status: { clusterUID: "u", leftBehind },
        },
      ],
    });
  const message = build()?.message ?? "";

  it("are offered newest first, each at its highest revision, and none without writes", () => {
    const offered = [...message.matchAll(/restore kv -n data (.*?) --ack/g)].map(
      ([, flags]) => flags,
    );
    assert.deepEqual(offered, ["--cluster-id b", "--store s3 --key 'a'"]);
  });

  it("are dismissed by their fixed states", () => {
    const [, dismissed = ""] = message.split(`${DISMISSED_ANNOTATION}=`);
    assert.ok(
      dismissed.split(",").every((each) => each.includes("@2026")),
      dismissed,
    );
    assert.equal(build({ [DISMISSED_ANNOTATION]: dismissed }), null);
  });
});
