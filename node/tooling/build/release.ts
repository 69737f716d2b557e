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
import { join } from "node:path";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { askGit } from "../../../src/process/commit.ts";
import {
  type Builder,
  type Image,
  buildImage,
  findBuilder,
  imageIn,
  repositoryIn,
  saveImage,
} from "./image.ts";
import { CHART_PATH, INSTALL_PATH, withImage } from "../install-manifest.ts";
import { adviceOnNode, bundledNode } from "./newer-node.ts";
import {
  Failure,
  ROOT,
  capture,
  outputFolder,
  requireProgram,
  say,
  runVisibly,
  toShellText,
  withFolder,
} from "../programs.ts";
import { releaseTag } from "./tag.ts";
import { ARCHITECTURES, writeTarball } from "./tarball.ts";

/** The development dependencies whose code the build bundles into the released programs. */
const BUNDLED = ["d3-hierarchy", "preact", "uplot"];

export interface ReleaseOptions {
  readonly registry?: string;
  readonly builder?: string;
  readonly output?: string;
  readonly "only-images"?: string;
}

export async function release(options: ReleaseOptions): Promise<void> {
  const target = chooseTarget(options);
  const { image, etcdImage, output } = target;
  if (options["only-images"] === "true") return writeImages(target, findBuilder(options.builder));
  requireProgram("helm", "Install it: https://helm.sh/docs/intro/install/");
  const builder = findBuilder(options.builder);
  writeImages(target, builder);
  for (const architecture of ARCHITECTURES) await writeTarball(output, architecture);
  packageChart(image, output);
  const installManifest = readFileSync(join(ROOT, INSTALL_PATH), "utf8");
  writeFileSync(join(output, "install.yaml"), withImage(installManifest, image));
  // `npm pack` builds into dist/ without emptying it, so it would also pack the files of earlier builds.
  rmSync(join(ROOT, "dist"), { recursive: true, force: true });
  runVisibly(
    ["npm", "pack", "--loglevel=warn", `--pack-destination=${output}`],
    "Run `npm ci` first.",
  );
  runVisibly(
    ["npm", "run", "pack:client", "--", `--pack-destination=${output}`],
    "Run `npm ci` first.",
  );
  writeBillOfMaterials(fileIn(output, ".cdx.json"));
  const sums = checksums(output);
  writeFileSync(join(output, "SHA256SUMS"), sums);
  const pushes = [image, etcdImage].map(({ name }) => toShellText([builder, "push", name]));
  say(`\n${output} has:\n${sums}\nTo publish the images: ${pushes.join(" && ")}`);
  say(adviceOnNode());
}

interface Target {
  readonly image: Image;
  readonly etcdImage: Image;
  readonly output: string;
}

/** Names the images and the output folder, which must be empty. */
function chooseTarget({ registry, output: folder }: ReleaseOptions): Target {
  if (registry === undefined)
    throw new Failure(
      "Name the registry that will have the image: npm run release -- --registry=HOST/PATH",
    );
  const image = imageIn(repositoryIn(registry), releaseTag());
  // kubeadm lets users choose the registry and the tag of etcd's image, but not its name.
  const etcdImage = imageIn(repositoryIn(registry, "etcd"), image.tag);
  const output = outputFolder(folder);
  if (existsSync(output) && readdirSync(output).length > 0)
    throw new Failure(`${output} is not empty. Delete it, or choose another --output.`);
  return { image, etcdImage, output };
}

function writeImages({ image, etcdImage, output }: Target, builder: Builder): void {
  if (image.tag !== QUORATE_VERSION)
    say(
      `These are not the unchanged sources of the Git tag v${QUORATE_VERSION}, so the images get the tag ${image.tag}.`,
    );
  const created = askGit("log", "-1", "--format=%cI").trim();
  buildImage(builder, image.name, [`--build-arg=CREATED=${created}`]);
  buildImage(builder, etcdImage.name, [`--build-arg=CREATED=${created}`, "--target=etcd"]);
  mkdirSync(output, { recursive: true });
  saveImage(builder, image.name, fileIn(output, "-image.tar"));
  saveImage(builder, etcdImage.name, fileIn(output, "-etcd-image.tar"));
}

function fileIn(output: string, ending: string): string {
  return join(output, `quorate-${QUORATE_VERSION}${ending}`);
}

/**
 * Writes the software bill of materials (SBOM). The SBOM omits development dependencies, but the build contains those in
 * `BUNDLED`. So `npm sbom` runs on a copy of the package that lists them as ordinary dependencies.
 */
function writeBillOfMaterials(file: string): void {
  const packageJson = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<
    "dependencies" | "devDependencies",
    Record<string, string | undefined>
  >;
  for (const name of BUNDLED) {
    packageJson.dependencies[name] = packageJson.devDependencies[name];
    packageJson.devDependencies[name] = undefined;
  }
  withFolder((folder) => {
    const copy = join(folder, "quorate");
    cpSync(join(ROOT, "package-lock.json"), join(copy, "package-lock.json"));
    writeFileSync(join(copy, "package.json"), JSON.stringify(packageJson));
    const flags = ["--sbom-format=cyclonedx", "--omit=dev", "--package-lock-only"];
    const bill = JSON.parse(capture(["npm", "sbom", `--prefix=${copy}`, ...flags])) as {
      readonly components: object[];
    };
    // The tarballs contain Node, which is no dependency.
    const { version } = bundledNode;
    for (const name of Object.keys(bundledNode.integrity).map((each) => `node-linux-${each}`))
      bill.components.push({
        type: "application",
        name,
        version,
        purl: `pkg:npm/${name}@${version}`,
      });
    writeFileSync(file, JSON.stringify(bill, null, 2));
  });
}

function packageChart(image: Image, output: string): void {
  withFolder((folder) => {
    cpSync(join(ROOT, CHART_PATH), folder, { recursive: true });
    const values = join(folder, "values.yaml");
    writeFileSync(values, withImage(readFileSync(values, "utf8"), image));
    runVisibly(
      ["helm", "package", folder, `--destination=${output}`],
      `Check the chart with \`helm lint ${CHART_PATH}\`.`,
    );
  });
}

/** Returns the checksums of the folder's files, in the format that `sha256sum --check` reads. */
function checksums(folder: string): string {
  const lineOf = (name: string): string => {
    const digest = createHash("sha256")
      .update(readFileSync(join(folder, name)))
      .digest("hex");
    return `${digest}  ${name}\n`;
  };
  return readdirSync(folder).toSorted().map(lineOf).join("");
}
