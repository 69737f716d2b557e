/** What a build on the test machine cannot show about the Dockerfile. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../../support/scan.ts";

const DOCKERFILE = readFileSync(join(ROOT, "Dockerfile"), "utf8");

describe("the Dockerfile", () => {
  it("mounts only secrets, because SELinux denies Podman a mount of the build context", () => {
    const mounts = DOCKERFILE.match(/--mount=\S+/g) ?? [];
    assert.deepEqual(
      mounts.filter((mount) => !mount.includes("type=secret")),
      [],
    );
  });

  it("names its base image once", () => {
    const stages = DOCKERFILE.match(/(?<=^FROM \S+ AS )\S+/gm) ?? [];
    const bases = new Set(DOCKERFILE.match(/(?<=^FROM )\S+/gm));
    assert.deepEqual([...bases.difference(new Set([...stages, "scratch"]))], ["$NODE_IMAGE"]);
  });
});
