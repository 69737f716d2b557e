/** The last step of `npm run build`: joins the modules of each program into a few files in dist/bin, for a quick start. */
import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { ownCommit } from "../../src/process/commit.ts";
import { bundlePage } from "../console/bundle-page.ts";

const OUTPUT = "dist/bin";
const { dependencies } = JSON.parse(readFileSync("package.json", "utf8")) as {
  readonly dependencies: Readonly<Record<string, string>>;
};

/** The licenses of the packages in `folders`, which must accompany their code. */
function licenses(folders: ReadonlySet<string>): string {
  const textOf = (folder: string): string => {
    const file = readdirSync(folder).find((name) => /licen[cs]e/i.test(name));
    if (file === undefined) throw new Error(`${folder} has no license file`);
    return `${folder.replace(/.*node_modules\//, "")}\n\n${readFileSync(join(folder, file), "utf8")}`;
  };
  return [...folders].toSorted().map(textOf).join("\n\n");
}

// The names of the shared files change with their contents, so old ones would pile up and be packed.
rmSync(OUTPUT, { recursive: true, force: true });
const { metafile } = await build({
  entryPoints: {
    quorate: "dist/node/main.js",
    "quorate-operator": "dist/operator/main.js",
    "kubectl-quorate": "dist/operator/plugin/main.js",
    "kubectl_complete-quorate": "dist/operator/plugin/completion/main.js",
    "password-worker": "dist/node/auth/password-worker.js",
    "log-writer-thread": "dist/node/storage/log-writer-thread.js",
    "sha256-thread": "dist/node/runtime/sha256-thread.js",
    "network-thread": "dist/src/grpc/threads/network-thread.js",
  },
  bundle: true,
  splitting: true,
  platform: "node",
  format: "esm",
  // Other packages become part of the build: see "Dependencies" in docs/development.md.
  external: [...Object.keys(dependencies), "*/bundle-page.js"],
  // Some of those are CommonJS, and call `require` for Node's own modules.
  banner: {
    js: 'const require = process.getBuiltinModule("module").createRequire(import.meta.url);',
  },
  // The build of an image has no .git, so it is told the commit.
  define: { BUNDLED_COMMIT: JSON.stringify(process.env["QUORATE_REVISION"] || ownCommit()) },
  outdir: OUTPUT,
  metafile: true,
  logLevel: "warning",
});
const page = await bundlePage("node/console");
for (const [name, text] of page.files) writeFileSync(join(OUTPUT, name), text);
const packages = [metafile, page.metafile]
  .flatMap(({ outputs }) => Object.values(outputs))
  .flatMap(({ inputs }) => Object.keys(inputs))
  .flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
writeFileSync(join(OUTPUT, "LICENSES.txt"), licenses(new Set(packages)));
