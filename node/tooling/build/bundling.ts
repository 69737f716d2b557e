/** Settings that the build of the package and the build of the standalone program share. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { BuildOptions, Metafile } from "esbuild";
import { ownCommit } from "../../../src/process/commit.ts";

/** The member's entry point, and the modules that are loaded by their name in a build. The paths have no file extension. */
export const MEMBER_SCRIPTS: Readonly<Record<string, string>> = {
  quorate: "node/main",
  "password-worker": "node/server/auth/password-worker",
  "log-writer-thread": "node/replica/storage/log-writer-thread",
  "sha256-thread": "src/process/sha256-thread",
  "value-thread": "node/console/value-thread",
  "show-value": "src/reports/value",
};

/** The dependencies in package.json. */
export const MANIFEST = JSON.parse(readFileSync("package.json", "utf8")) as {
  readonly dependencies: Readonly<Record<string, string>>;
};

/** The options with which esbuild bundles the sources into ES modules for Node. */
export const ESBUILD_OPTIONS = {
  bundle: true,
  splitting: true,
  platform: "node",
  format: "esm",
  // Some packages are CommonJS, and call `require` for Node's own modules.
  banner: {
    js: 'const require = process.getBuiltinModule("module").createRequire(import.meta.url);',
  },
  // An image is built without .git, so its commit comes from the environment.
  define: { BUNDLED_COMMIT: JSON.stringify(process.env["QUORATE_REVISION"] || ownCommit()) },
  metafile: true,
  logLevel: "warning",
} as const satisfies BuildOptions;

/** The licenses of the packages in these bundles, which must accompany their code. */
export function licenses(bundles: readonly Metafile[]): string {
  const folders = bundles
    .flatMap(({ outputs }) => Object.values(outputs))
    .flatMap(({ inputs }) => Object.keys(inputs))
    // Keeps the package's folder, such as node_modules/@grpc/grpc-js, and drops the project's own files.
    .flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  return [...new Set(folders)]
    .toSorted()
    .map((folder) => `${folder.replace(/.*node_modules\//, "")}\n\n${licenseIn(folder)}`)
    .join("\n\n");
}

function licenseIn(folder: string): string {
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  const names = readdirSync(folder);
  const files = names.filter((name) => /licen[cs]e|^notice/i.test(name));
  if (files.length > 0) return files.map(read).join("\n");
  // Some packages have the text only in their README, or only name the license.
  const { license } = JSON.parse(read("package.json")) as { readonly license?: string };
  if (license === undefined) throw new Error(`${folder} has no license`);
  const readme = names.filter((name) => /^readme\.md$/i.test(name)).map(read);
  const fromLicenseHeading = /^#* *Licen[cs]e\b[^]*/im.exec(readme.join(""))?.[0] ?? "";
  return `${license}\n${fromLicenseHeading}`;
}
