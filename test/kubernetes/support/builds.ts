/**
 * Other builds than the one under test, made by test/kubernetes/builds: releases, and variants. QUORATE_E2E_BUILDS names their
 * directory; without it, the tests of upgrades are skipped.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PROTOCOL_MAX, PROTOCOL_MIN } from "../../../node/replica/peer/handshake.ts";
import type { Release } from "../../support/releases.ts";
import { IMAGE, type ImageName, parseImage } from "./image.ts";

const FOLDER = process.env["QUORATE_E2E_BUILDS"];
/** Why tests that need other builds are skipped; false if they can run. */
export const NO_BUILDS: string | false =
  FOLDER === undefined
    ? "QUORATE_E2E_BUILDS names no folder that test/kubernetes/builds made"
    : false;

/** A build from the same source with another version and other peer protocols. */
export interface Variant {
  readonly version: string;
  readonly protocolMin: number;
  readonly protocolMax: number;
}

const [MAJOR = 0, MINOR = 0, PATCH = 0] = IMAGE.tag.split(".").map(Number);
const NEXT_PROTOCOL = PROTOCOL_MAX + 1;

/** The next minor version, which supports one more peer protocol. */
export const NEXT: Variant = {
  version: `${MAJOR}.${MINOR + 1}.0`,
  protocolMin: PROTOCOL_MIN,
  protocolMax: NEXT_PROTOCOL,
};
/** A build that supports none of the peer protocols of the build under test. */
export const APART: Variant = {
  version: `${MAJOR}.${MINOR}.${PATCH + 1}`,
  protocolMin: NEXT_PROTOCOL,
  protocolMax: NEXT_PROTOCOL,
};

/** Input of test/kubernetes/builds: for each variant a line with its image and the build arguments, separated by tabs. */
export function variantLines(): string {
  const lines = [NEXT, APART].map(({ version, protocolMin, protocolMax }) =>
    [
      `${IMAGE.repository}:${version}`,
      `BASE=${IMAGE.name}`,
      `VERSION=${version}`,
      `PROTOCOL_MIN=${protocolMin}`,
      `PROTOCOL_MAX=${protocolMax}`,
    ].join("\t"),
  );
  return lines.join("\n");
}

export interface ReleasedBuild {
  readonly image: ImageName;
  /** Directory of its sources. */
  readonly source: string;
}

/** test/kubernetes/here builds the releases that a test file names in a call of this function. */
export function releasedBuild(release: Release): ReleasedBuild {
  const source = join(FOLDER ?? "", release);
  const { version } = JSON.parse(readFileSync(join(source, "package.json"), "utf8")) as {
    version: string;
  };
  return { image: parseImage(`localhost/${release}/quorate:${version}`), source };
}
