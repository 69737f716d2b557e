import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { EVENT_REASONS } from "../../../../../../operator/api/event-reasons.ts";
import { KEY_DOCS } from "../../../../../../operator/api/labels.ts";
import {
  CLUSTER_CONDITIONS,
  STALLED_REASONS,
  WAIT_REASONS,
} from "../../../../../../operator/api/reasons.ts";
import * as resourceReasons from "../../../../../../operator/api/resource-reasons.ts";
import {
  REFERENCE_PATH,
  renderReference,
} from "../../../../../../node/tooling/generate/reference/kubernetes.ts";
import { ROOT, readTree } from "../../../../../support/scan.ts";

const CODE = readTree(["operator"], /\.ts$/)
  .filter(
    ({ path }) => !/^operator\/(api|transfer)\//.test(path) || path.endsWith("/conditions.ts"),
  )
  .map(({ text }) => text)
  .join("\n");

const others = { STALLED_REASONS, WAIT_REASONS, ...resourceReasons };
const TABLES = [
  ...Object.values(CLUSTER_CONDITIONS).map((row) => row.reasons),
  ...Object.values(others),
  EVENT_REASONS,
];
const DOCUMENTED = TABLES.flatMap((each) => Object.keys(each));

describe(REFERENCE_PATH, () => {
  it("is up to date; if not, run `npm run generate`", () => {
    assert.equal(readFileSync(join(ROOT, REFERENCE_PATH), "utf8"), renderReference());
  });

  it("has no reason that the code does not use", () => {
    // The code composes the reasons of these events.
    const composed = ["BackupExpired", "BackupReplaced"];
    const unused = DOCUMENTED.filter(
      (reason) => !CODE.includes(`"${reason}"`) && !composed.includes(reason),
    );
    assert.deepEqual(unused, []);
  });

  it("has every label, annotation and finalizer, and no other", () => {
    const used = new Set([...CODE.matchAll(/"(quorate\.io\/[a-z-]+)"/g)].map(([, key]) => key));
    // A key in the store: the operator reads it to see whether a member answers.
    used.delete("quorate.io/canary");
    // The name of the controller in events.
    used.delete("quorate.io/operator");
    assert.deepEqual(used, new Set(KEY_DOCS.map(({ name }) => name)));
  });
});
