/** `npm run release`: builds the files of a release for one registry. It publishes nothing. */
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { buildImage, findBuilder, imageIn, repositoryIn, saveImage } from "./image.ts";
import { CHART_PATH, INSTALL_PATH, withRepository } from "./install-manifest.ts";
import {
  Failure,
  ROOT,
  capture,
  isInstalled,
  requireProgram,
  say,
  show,
  typed,
  withFolder,
} from "./programs.ts";

export interface ReleaseOptions {
  readonly registry?: string;
  readonly builder?: string;
  readonly output?: string;
}

export function release(options: ReleaseOptions): void {
  if (options.registry === undefined)
    throw new Failure(
      "Name the registry that will have the image: npm run release -- --registry=HOST/PATH",
    );
  const repository = repositoryIn(options.registry);
  const image = imageIn(repository);
  // npm runs scripts in the root of the package.
  const output = resolve(process.env["INIT_CWD"] ?? "", options.output ?? join(ROOT, "release"));
  if (existsSync(output) && readdirSync(output).length > 0)
    throw new Failure(`${output} is not empty. Delete it, or choose another --output.`);
  requireProgram("helm", "Install it: https://helm.sh/docs/intro/install/");
  const builder = findBuilder(options.builder);
  const fileOf = (ending: string): string => join(output, `quorate-${QUORATE_VERSION}${ending}`);

  buildImage(builder, image, revisionFlags());
  mkdirSync(output, { recursive: true });
  saveImage(builder, image, fileOf("-image.tar"));
  packageChart(repository, output);
  const manifest = readFileSync(join(ROOT, INSTALL_PATH), "utf8");
  writeFileSync(join(output, "install.yaml"), withRepository(manifest, repository));
  // The build deletes nothing, so files of earlier builds would be packed.
  rmSync(join(ROOT, "dist"), { recursive: true, force: true });
  show(["npm", "pack", "--loglevel=warn", `--pack-destination=${output}`], "Run `npm ci` first.");
  show(["npm", "run", "pack:client", "--", `--pack-destination=${output}`], "Run `npm ci` first.");
  const sbom = capture([
    "npm",
    "sbom",
    "--sbom-format=cyclonedx",
    "--omit=dev",
    "--package-lock-only",
  ]);
  writeFileSync(fileOf(".cdx.json"), sbom);
  const sums = checksums(output);
  writeFileSync(join(output, "SHA256SUMS"), sums);
  say(`\n${output} has:\n${sums}\nTo publish the image: ${typed([builder, "push", image])}`);
}

/** The commit for the image's labels, if this is a clone. */
function revisionFlags(): string[] {
  if (!existsSync(join(ROOT, ".git")) || !isInstalled("git")) return [];
  const commit = capture(["git", "describe", "--always", "--abbrev=40", "--exclude=*", "--dirty"]);
  const date = capture(["git", "log", "-1", "--format=%cI"]);
  return [`--build-arg=REVISION=${commit.trim()}`, `--build-arg=CREATED=${date.trim()}`];
}

function packageChart(repository: string, output: string): void {
  withFolder((folder) => {
    cpSync(join(ROOT, CHART_PATH), folder, { recursive: true });
    const values = join(folder, "values.yaml");
    writeFileSync(values, withRepository(readFileSync(values, "utf8"), repository));
    show(
      ["helm", "package", folder, `--destination=${output}`],
      `Check the chart with \`helm lint ${CHART_PATH}\`.`,
    );
  });
}

/** In the format of `sha256sum --check`. */
function checksums(folder: string): string {
  const lineOf = (name: string): string =>
    `${createHash("sha256")
      .update(readFileSync(join(folder, name)))
      .digest("hex")}  ${name}\n`;
  return readdirSync(folder).toSorted().map(lineOf).join("");
}
