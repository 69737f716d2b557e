import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BootReport } from "../../../../../src/api/boot.ts";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { buildMemoryPressure } from "../../../../../operator/cluster/status/memory.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

function pressureOf(boot: Partial<BootReport>): ReturnType<typeof buildMemoryPressure> {
  const observed = observedStateOf({ members: [{ leads: true, boot }] });
  assert.ok(observed.journal !== null);
  return buildMemoryPressure(buildView(observed, observed.journal.document));
}

describe("MemoryPressure", () => {
  it("is false for a member without a limit, and for one that is too old to report its memory", () => {
    const memory = { keysBytes: 2 ** 33, limitBytes: null, keysBytesMax: null };
    for (const boot of [{ memory }, {}]) assert.equal(pressureOf(boot).status, "False");
  });

  it("advises a larger heap if the keys fill that first, with or without a memory limit", () => {
    for (const limitBytes of [2 ** 33, null]) {
      const memory = { keysBytes: 90, keysBytesMax: 100, limitBytes, heapLimitBytes: 2 ** 31 };
      assert.match(pressureOf({ memory }).message, /heap of 2Gi .*--max-old-space-size/);
    }
  });

  it("does not advise to delete keys if the limit leaves nothing for them", () => {
    const { status, message } = pressureOf({
      memory: { keysBytes: 0, limitBytes: 2 ** 27, keysBytesMax: 0 },
    });
    assert.equal(status, "True");
    assert.match(message, /^the limit of 128Mi is too small for kv-0 .* in spec\.podTemplate$/);
  });
});
