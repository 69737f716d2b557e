/** The last step of `npm run build`: joins the modules of each program into a few files in dist/bin, for a quick start. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { bundlePage } from "../console/bundle-page.ts";
import { MANIFEST, MEMBER_SCRIPTS, ESBUILD_OPTIONS, licenses } from "./bundling.ts";
import { plainMembers } from "./plain-members.ts";

const OUTPUT = "dist/bin";
/** Every program needs one small function of this package, and loading all of it takes 20 ms. */
const INLINED = "@exodus/bytes";
const SCRIPTS = {
  ...MEMBER_SCRIPTS,
  "quorate-operator": "operator/main",
  "kubectl-quorate": "operator/plugin/main",
  "kubectl_complete-quorate": "operator/plugin/completion/main",
};

// The names of the shared files change with their contents, so old ones would pile up and be packed.
rmSync(OUTPUT, { recursive: true, force: true });
const { metafile } = await build({
  ...ESBUILD_OPTIONS,
  entryPoints: Object.entries(SCRIPTS).map(([out, path]) => ({ in: `dist/${path}.js`, out })),
  // Other packages become part of the build: see "Dependencies" in CONTRIBUTING.md.
  external: [
    ...Object.keys(MANIFEST.dependencies).filter((name) => name !== INLINED),
    "*/bundle-page.js",
  ],
  plugins: [plainMembers],
  outdir: OUTPUT,
});
const page = await bundlePage("node/console");
for (const [name, text] of page.files) writeFileSync(join(OUTPUT, name), text);
writeFileSync(join(OUTPUT, "LICENSES.txt"), licenses([metafile, page.metafile]));
