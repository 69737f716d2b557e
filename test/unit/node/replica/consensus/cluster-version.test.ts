/** How the leader chooses the cluster version from the versions of its members. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  isDowngradeComplete,
  type MinorVersion,
  parseMinor,
  planClusterVersion,
  type ObservedVersions,
} from "../../../../../node/replica/consensus/cluster-version.ts";

function version(text: string): MinorVersion {
  const minor = parseMinor(text);
  assert.ok(minor !== null);
  return minor;
}

/** Members as `3.7 3.6 ?`, where `?` is not connected. */
function facts(cluster: string, members: string, target: string | null = null): ObservedVersions {
  return {
    cluster: version(cluster),
    downgradeTarget: target === null ? null : version(target),
    members: members.split(" ").map((each) => (each === "?" ? null : version(each))),
  };
}

function planned(...args: Parameters<typeof facts>): string | null {
  const next = planClusterVersion(facts(...args));
  return next === null ? null : `${next.major}.${next.minor}`;
}

describe("the cluster version", () => {
  it("rises once every member is connected and serves a newer version", () => {
    assert.equal(planned("3.6", "3.7 3.6 3.6"), null);
    assert.equal(planned("3.6", "3.7 3.7 ?"), null);
    assert.equal(planned("3.6", "3.7 3.7 3.7"), "3.7");
    assert.equal(planned("3.6", "3.7 3.8 3.8"), "3.7");
    assert.equal(planned("3.7", "3.7"), null);
    assert.equal(planned("3.9", "3.10 3.10"), "3.10");
  });

  it("follows a member with an older version at once, even if others are not connected", () => {
    assert.equal(planned("3.7", "3.7 3.6 ?"), "3.6");
    assert.equal(planned("3.7", "3.7 3.6 3.7", "3.6"), "3.6");
  });

  it("goes down to the target of a downgrade while all members serve the version above it", () => {
    assert.equal(planned("3.7", "3.7 3.7 3.7", "3.6"), "3.6");
    assert.equal(planned("3.7", "3.7 ? 3.7", "3.6"), null);
    assert.equal(planned("3.6", "3.7 3.7 3.7", "3.6"), null);
    assert.equal(planned("3.6", "3.7 3.7 3.7", "3.5"), null);
    assert.equal(planned("3.6", "3.7 3.6 3.6", "3.5"), "3.5");
  });
});

describe("a downgrade", () => {
  it("is complete once every member serves its target", () => {
    assert.equal(isDowngradeComplete(facts("3.6", "3.6 3.6", "3.6")), true);
    assert.equal(isDowngradeComplete(facts("3.6", "3.6 3.7", "3.6")), false);
    assert.equal(isDowngradeComplete(facts("3.6", "3.6 ?", "3.6")), false);
    assert.equal(isDowngradeComplete(facts("3.6", "3.6 3.6")), false);
  });
});
