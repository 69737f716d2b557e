/** The last step of `npm run build`: joins the modules of each program into a few files in dist/bin, for a quick start. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { bundlePage } from "../../console/bundle-page.ts";
import { MANIFEST, MEMBER_SCRIPTS, ESBUILD_OPTIONS, licenses } from "./bundling.ts";
import { quickStart, withoutBuiltinImports } from "./quick-start.ts";

const OUTPUT = "dist/bin";
/** Packages of many small modules, most of them unused. Loading them as they are takes 20, 1,100, and 110 ms. */
const INLINED = /^@(?:exodus|kubernetes|peculiar)\//;
const SCRIPTS = {
  ...MEMBER_SCRIPTS,
  "quorate-operator": "operator/main",
  "kubectl-quorate": "operator/plugin/main",
  "kubectl_complete-quorate": "operator/plugin/completion/main",
};

// The names of the shared files change with their contents, so old ones would pile up and be packed.
rmSync(OUTPUT, { recursive: true, force: true });
mkdirSync(OUTPUT);
const { script, plugin } = await quickStart();
const { metafile, outputFiles } = await build({
  ...ESBUILD_OPTIONS,
  entryPoints: Object.entries(SCRIPTS).map(([out, path]) => ({ in: `dist/${path}.js`, out })),
  // Other packages become part of the build: see "Dependencies" in CONTRIBUTING.md.
  external: [
    ...Object.keys(MANIFEST.dependencies).filter((name) => !INLINED.test(name)),
    "*/bundle-page.js",
  ],
  outdir: OUTPUT,
  plugins: [plugin],
  write: false,
});
for (const { path, text } of outputFiles) writeFileSync(path, withoutBuiltinImports(text));
writeFileSync(join(OUTPUT, script.name), script.text);
const page = await bundlePage("node/console");
for (const [name, text] of page.files) writeFileSync(join(OUTPUT, name), text);
writeFileSync(join(OUTPUT, "LICENSES.txt"), licenses([metafile, script.metafile, page.metafile]));
