/** Builds Quorate's image with docker, podman, or buildah, and pushes or saves it, for `npm run deploy` and `npm run release`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates } from "node:tls";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import {
  type Command,
  Failure,
  capture,
  isInstalled,
  runVisibly,
  withFolder,
} from "../programs.ts";

export const BUILDERS = ["docker", "podman", "buildah"] as const;
export type Builder = (typeof BUILDERS)[number];

/**
 * A registry's host, and optionally a port and a path. The host must be localhost, contain a dot, or have a port. Otherwise,
 * builders would take it for the name of an account on Docker Hub, as in team/quorate.
 */
const REGISTRY = /^(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|[a-z0-9-]+(?=:))(:\d+)?(\/[a-z0-9._-]+)*$/;

export function repositoryIn(registry: string, image = "quorate"): string {
  const name = registry.replace(/\/$/, "");
  if (REGISTRY.test(name)) return `${name}/${image}`;
  throw new Failure(
    `--registry must be a host with an optional path, in lowercase, such as registry.example/team or docker.io/USER, not "${registry}".`,
  );
}

export interface Image {
  readonly repository: string;
  readonly tag: string;
  readonly name: string;
}

export function imageIn(repository: string, tag: string): Image {
  return { repository, tag, name: `${repository}:${tag}` };
}

/** Returns the first builder that works. Being on PATH is not enough, since docker may be installed without a running engine. */
export function findBuilder(wanted: string | undefined): Builder {
  const candidates = BUILDERS.filter((builder) => wanted === undefined || builder === wanted);
  if (candidates.length === 0)
    throw new Failure(`--builder must be one of ${BUILDERS.join(", ")}, not "${wanted}".`);
  const problems: string[] = [];
  for (const builder of candidates) {
    try {
      if (!isInstalled(builder)) throw new Failure(`${builder} is not on PATH`);
      capture([builder, "info"]);
      return builder;
    } catch (thrown) {
      if (!(thrown instanceof Failure)) throw thrown;
      problems.push(`  ${thrown.message}`);
    }
  }
  throw new Failure(
    `No image builder is available. Install or start ${candidates.join(" or ")}:\n${problems.join("\n")}`,
  );
}

export function buildImage(builder: Builder, image: string, flags: readonly string[]): void {
  withFolder((folder) => {
    // npm's settings may contain credentials. As build secrets, they do not become part of the image.
    const secrets = Object.entries(npmSecrets()).map(([id, text]) => {
      writeFileSync(join(folder, id), text, { mode: 0o600 });
      return `--secret=id=${id},src=${join(folder, id)}`;
    });
    // docker caches layers and keeps the base image by default, and the other builders are told to do so. docker needs `--load`
    // instead, because some of its drivers otherwise leave the result only in their cache.
    const caching = builder === "docker" ? ["--load"] : ["--layers", "--pull=missing"];
    const inputs = [
      ...secrets,
      `--build-arg=VERSION=${QUORATE_VERSION}`,
      `--build-arg=REVISION=${ownCommit()}`,
    ];
    runVisibly(
      [builder, "build", ...caching, ...inputs, ...flags, `--tag=${image}`, "."],
      `The build needs to reach docker.io and your npm registry${builder === "docker" ? ", and docker needs its buildx plugin" : ""}.`,
    );
  });
}

export function pushImage(builder: Builder, image: string): void {
  const [host = ""] = image.split("/");
  runVisibly(
    [builder, "push", image],
    `Check that you may push to ${image}, and log in with \`${builder} login ${host}\`.`,
  );
}

/** Writes the format of `docker save`, which all container runtimes load. */
export function saveImage(builder: Builder, image: string, path: string): void {
  const command: Command =
    builder === "buildah"
      ? [builder, "push", image, `docker-archive:${path}:${image}`]
      : [builder, "save", `--output=${path}`, image];
  runVisibly(command, `The archive needs about 350 MB at ${path}.`);
}

/**
 * Returns the settings and CAs with which npm in the build reaches the same registry as npm on this machine. The CAs are a
 * separate file, because npm passes its settings to scripts as environment variables, and Linux starts no program with a variable
 * above 128 KiB.
 */
function npmSecrets(): Record<"npmrc" | "ca", string> {
  const setting = (name: string): string => capture(["npm", "config", "get", name]).trim();
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");
  // The `cafile` setting is removed, because its path does not exist in the build.
  const files = [setting("globalconfig"), setting("userconfig")].map((path) =>
    read(path).replaceAll(/^\s*cafile\s*=.*/gm, ""),
  );
  const trusted = casToCopy(read(setting("cafile")));
  const cafile = trusted.length === 0 ? [] : ["cafile=/run/secrets/ca"];
  return {
    npmrc: [...files, `registry=${setting("registry")}`, ...cafile, ""].join("\n"),
    // Docker takes secrets up to 500 KiB, and the extra CAs often repeat those of Node.js.
    ca: `${[...new Set(trusted.map((pem) => pem.trim()))].join("\n")}\n`,
  };
}

/**
 * Returns the CAs that the build needs a copy of. npm trusts only its `cafile` if it has one, and otherwise the default CAs of
 * Node.js. The build has the same default CAs, unless NODE_EXTRA_CA_CERTS has added to them on this machine.
 */
function casToCopy(cafileText: string): readonly string[] {
  const hasExtra = getCACertificates("extra").length > 0;
  if (cafileText !== "") return [cafileText];
  return hasExtra ? getCACertificates("default") : [];
}
