// @slow
/** Members never differ by more than one minor version. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertDefined } from "../../../../../../src/base/assert.ts";
import { refuseVersion } from "../../../../../../operator/cluster/plan/spec-acceptance.ts";
import type { Journal } from "../../../../../../operator/cluster/model/journal.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";
import { next } from "../../next-action.ts";
import { type MemberSketch, observedStateOf } from "../../../../../support/fixtures/observed.ts";

function accepted(version: string, journal: Partial<Journal>, members?: MemberSketch[]): Journal {
  const all = members ?? [{ leads: true }, {}, {}];
  const spec = { version };
  const action = next({ spec, members: all, journal, cluster: { generation: 2 } });
  assert.ok(action.kind === "journal", JSON.stringify(action));
  return action.document;
}

describe("a version", () => {
  const pinned = (version: string): Partial<Journal> => {
    const { document } = assertDefined(
      observedStateOf().journal,
      "a healthy cluster has a journal",
    );
    return { pinned: { ...document.pinned, version } };
  };

  it("two minor versions down needs more than the permission for one", () => {
    assert.match(refuseVersion("1.6.0", "1.4.2", "1.4.2") ?? "", /go to 1\.5 first$/);
    assert.equal(refuseVersion("1.5.0", "1.4.2", "1.4.2"), null);
  });

  it("is accepted when no disk may be two minor versions away", () => {
    const held = accepted("1.6.0", {
      ...pinned("1.5.0"),
      versionsLeft: { "kv-1": ["1.4.2"] },
    });
    assert.match(held.accepted.refusal ?? "", /skips a minor version for kv-1, .* 1\.4\.2/);
    assert.equal(held.pinned.version, "1.5.0");
    const patch = accepted("1.5.1", { ...pinned("1.5.0"), versionsLeft: { "kv-1": ["1.4.2"] } });
    assert.equal(patch.pinned.version, "1.5.1", "a patch version does not count");
  });

  it("leaves a record of the older version until every member runs the new one", () => {
    const { versionsLeft, downgradeTo } = accepted("1.5.0", { downgradeTo: "1.3.9" });
    assert.deepEqual(versionsLeft, { "kv-0": ["1.4.2"], "kv-1": ["1.4.2"], "kv-2": ["1.4.2"] });
    assert.equal(downgradeTo, null, "the permission applied to the previous minor version only");
    const arrived = next({ journal: { versionsLeft: { "kv-0": ["1.3.9"], "kv-9": ["1.3.9"] } } });
    assert.ok(arrived.kind === "journal");
    assert.deepEqual(arrived.document.versionsLeft, { "kv-9": ["1.3.9"] });
  });

  it("requested during a rollout waits until it is complete", async () => {
    await settled(39, async (sandbox) => {
      const { world, time } = sandbox;
      const seen = new Set<string>();
      sandbox.edit({ version: "1.5.0" });
      await time.until("one runs 1.5.0", 5 * MINUTE, () =>
        [...world.processes.values()].some(({ version }) => version === "1.5.0"),
      );
      sandbox.edit({ version: "1.6.0" });
      await time.until("all run 1.6.0", 20 * MINUTE, () => {
        const running = [...world.processes.values()].map(({ version }) => version);
        seen.add([...new Set(running)].toSorted().join(" and "));
        return running.length === 3 && running.every((version) => version === "1.6.0");
      });
      assert.ok(![...seen].some((mixed) => mixed.includes("1.4") && mixed.includes("1.6")));
    });
  });
});
