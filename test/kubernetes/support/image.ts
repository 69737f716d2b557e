/** The image under test. Its tag must be the package's version, because the operator gives it to members as theirs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/scan.ts";

export interface ImageName {
  /** The complete name, as in a pod. */
  readonly name: string;
  readonly repository: string;
  readonly tag: string;
}

/** Throws if the name has no tag. */
export function parseImage(name: string): ImageName {
  const found = /^(.+):([^:/]+)$/.exec(name);
  if (found === null) throw new Error(`"${name}" must name an image, with its tag`);
  const [, repository = "", tag = ""] = found;
  return { name, repository, tag };
}

function fromEnvironment(): ImageName {
  const image = parseImage(process.env["QUORATE_IMAGE"] ?? "");
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    version: string;
  };
  if (image.tag !== version)
    throw new Error(`QUORATE_IMAGE has the tag ${image.tag}: tag it ${version}`);
  return image;
}

/** Throws if QUORATE_IMAGE is missing. */
export const IMAGE: ImageName = fromEnvironment();

export const REGISTRY: string | undefined = process.env["QUORATE_E2E_REGISTRY"];
export const NO_REGISTRY: string | false =
  REGISTRY === undefined && "QUORATE_E2E_REGISTRY names no registry that the nodes can pull from";
