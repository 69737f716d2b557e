/** The advice after a disaster, for ../remedy-cases.ts. */
import { DISMISSED_ANNOTATION } from "../../../../operator/cluster/model/lineage.ts";
import type { Problem, Step } from "../problems.ts";
import { Bucket } from "./bucket.ts";
import { ARCHIVE, applyStore, dismissAsTold } from "./manifests.ts";

const EARLIER = "abc";
const FROM_EARLIER = { archive: { ...ARCHIVE, clusterID: EARLIER } };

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

export const DISASTER_CASES = {
  correctSearch: [{ problem: unrelatedHistories, follow: chooseEarlier }],
  restoreLeftBehind: [
    { problem: emptyStart, about: about(`--cluster-id ${EARLIER}`), follow: restoreEarlier },
  ],
  dismiss: [
    { problem: emptyStart, about: about(`${DISMISSED_ANNOTATION}=${EARLIER}`), follow: dismiss },
  ],
};
