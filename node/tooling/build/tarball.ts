/** `npm run tarball`: an archive that is laid out like etcd's. `npm run release` builds one for each architecture. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { TarEntry } from "modern-tar";
import { ETCD_VERSION, QUORATE_VERSION } from "../../../src/base/version.ts";
import { askGit } from "../../../src/process/commit.ts";
import { Failure, ROOT, outputFolder, say, runVisibly, withFolder } from "../programs.ts";

export const ARCHITECTURES = ["amd64", "arm64"] as const;
type Architecture = (typeof ARCHITECTURES)[number];

/** The name of each architecture in Node.js. */
const NODE_ARCH_NAMES: Readonly<Record<Architecture, string>> = { amd64: "x64", arm64: "arm64" };
const EXECUTABLE = 0o755;
const README = `# Quorate ${QUORATE_VERSION}

This is not etcd, but Quorate: a key-value store that speaks etcd's protocol, and takes its arguments.

etcd, etcdctl and etcdutl are the same program, which acts by the name of its file. Each works alone, on Linux with glibc 2.28 or
newer, libstdc++, and libatomic. Under any other name, it is the command \`quorate\`: ln -s etcd quorate

LICENSE is Quorate's license, and LICENSES.txt has those of the software in it.
`;

export interface TarballOptions {
  readonly architecture?: string;
  readonly "etcd-version"?: string;
  readonly output?: string;
}

export async function tarball(options: TarballOptions): Promise<void> {
  const wanted = options.architecture ?? process.arch;
  const architecture = ARCHITECTURES.find(
    (each) => wanted === each || wanted === NODE_ARCH_NAMES[each],
  );
  if (architecture === undefined)
    throw new Failure(`--architecture must be ${ARCHITECTURES.join(" or ")}, not "${wanted}".`);
  const given = options["etcd-version"] ?? ETCD_VERSION;
  const [, version] = /^v?(\d+\.\d+\.\d+[\w.-]{0,20})$/.exec(given) ?? [];
  if (version === undefined)
    throw new Failure(`--etcd-version must be a version such as ${ETCD_VERSION}, not "${given}".`);
  say(`\nWrote ${await writeTarball(outputFolder(options.output), architecture, version)}`);
}

/**
 * Builds the tarball, and returns its path. The top folder is named like etcd's, because installers find the programs by that
 * name.
 */
export async function writeTarball(
  output: string,
  architecture: Architecture,
  etcdVersion: string = ETCD_VERSION,
): Promise<string> {
  const file = join(output, `quorate-${QUORATE_VERSION}-linux-${architecture}.tar.gz`);
  if (existsSync(file)) throw new Failure(`${file} exists. Delete it, or choose another --output.`);
  const top = `etcd-v${etcdVersion}-linux-${architecture}/`;
  const { program, licenses } = withFolder((folder) => {
    runVisibly(
      [
        process.execPath,
        "node/tooling/build/executable/main.ts",
        folder,
        NODE_ARCH_NAMES[architecture],
      ],
      "The build needs `npm ci` first, and access to your npm registry.",
    );
    const read = (name: string): Buffer => readFileSync(join(folder, name));
    return { program: read("quorate"), licenses: read("LICENSES.txt") };
  });
  // With the time of the commit, each build of a clone has the same bytes.
  const mtime = new Date(askGit("log", "-1", "--format=%cI").trim() || Date.now());
  const entry = (name: string, body: Buffer, mode = 0o644): TarEntry => ({
    header: { name: top + name, size: body.length, mode, mtime },
    body,
  });
  const { packTar } = await import("modern-tar");
  const archive = await packTar([
    { header: { name: top, type: "directory", size: 0, mtime } },
    // The three programs are copies and not links, because an installer may unpack only one of them, and tar cannot unpack a
    // link without its target.
    ...["etcd", "etcdctl", "etcdutl"].map((name) => entry(name, program, EXECUTABLE)),
    entry("README.md", Buffer.from(README)),
    entry("LICENSE", readFileSync(join(ROOT, "LICENSE"))),
    entry("LICENSES.txt", licenses),
  ]);
  try {
    mkdirSync(output, { recursive: true });
    writeFileSync(file, gzipSync(archive));
  } catch (cause) {
    throw new Failure(`Cannot write ${file}: ${String(cause)}. Choose another --output.`);
  }
  return file;
}
