/** The advice after a disaster, for ../remedy-cases.ts. */
import { DISMISSED_ANNOTATION } from "../../../../operator/cluster/model/lineage.ts";
import { type Problem, type Step, lostOnlyDisk } from "../problems.ts";
import type { Sandbox } from "../sandbox.ts";
import { MINUTE } from "../settled.ts";
import { Bucket } from "./bucket.ts";
import { ARCHIVE, applyStore, dismissAsTold, patchAsTold, restoreAsTold } from "./manifests.ts";

const EARLIER = "abc";
const FROM_EARLIER = { archive: { ...ARCHIVE, clusterID: EARLIER } };
const START_FROM_EARLIER = JSON.stringify({
  spec: {
    bootstrap: {
      restoreNewest: null,
      restoreFrom: { archive: { ...ARCHIVE, cluster: "kv", clusterID: EARLIER } },
    },
  },
});

function withHistories(...ids: readonly string[]): Step {
  return (sandbox) => {
    applyStore(sandbox);
    const bucket = new Bucket(sandbox);
    // The revision falls from each history to the next.
    for (const [at, id] of ids.entries()) bucket.addHistory(id, [7, 8, 9].slice(at));
  };
}

const emptyStart: Problem = { spec: { archive: ARCHIVE }, atStart: withHistories(EARLIER) };
const unrelatedHistories: Problem = {
  spec: { archive: ARCHIVE, bootstrap: { restoreNewest: {} } },
  atStart: withHistories(EARLIER, "def"),
};

const chooseEarlier: Step = (sandbox) =>
  sandbox.edit({ bootstrap: { restoreNewest: null as never, restoreFrom: FROM_EARLIER } });
const restoreEarlier: Step = (sandbox) =>
  sandbox.task("back", { restore: { from: FROM_EARLIER, acknowledgeDataLoss: true } });
const dismiss: Step = (sandbox) => void dismissAsTold(sandbox);

type About = [cluster: string, namespace: string, rest: string];
const about = (rest: string): About => ["kv", "data", rest];

/** The only member loses its disk after the archive has its writes. */
const lostBesideArchive: Problem = {
  spec: { archive: ARCHIVE },
  atStart: withHistories(),
  later: async (sandbox) => {
    await sandbox.time.run(MINUTE);
    await lostOnlyDisk.later?.(sandbox);
  },
};

export const DISASTER_CASES = {
  restoreNewestState: [
    {
      problem: lostBesideArchive,
      about: ["the archive", "kubectl quorate restore kv -n data --cluster-id "] as [
        string,
        string,
      ],
      follow: (sandbox: Sandbox) => restoreAsTold(sandbox, "Stalled"),
    },
  ],
  startFrom: [
    { problem: unrelatedHistories, about: about(START_FROM_EARLIER), follow: patchAsTold },
  ],
  correctSearch: [{ problem: unrelatedHistories, follow: chooseEarlier }],
  restoreState: [
    { problem: emptyStart, about: about(`--cluster-id ${EARLIER}`), follow: restoreEarlier },
  ],
  dismiss: [
    { problem: emptyStart, about: about(`${DISMISSED_ANNOTATION}=${EARLIER}@`), follow: dismiss },
  ],
};
