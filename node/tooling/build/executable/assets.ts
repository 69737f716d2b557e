/** Bundles the JavaScript of the standalone program with all its packages. The result is the same for every processor. */
import { createRequire } from "node:module";
import { basename, resolve } from "node:path";
import { type Plugin, build } from "esbuild";
import { bundlePage } from "../../../console/bundle-page.ts";
import { type Addon, LOADER, START, assetOfPackage } from "./names.ts";
import { MANIFEST, MEMBER_SCRIPTS, ESBUILD_OPTIONS, licenses } from "../bundling.ts";
import { quickStart, withoutBuiltinImports } from "../quick-start.ts";

/**
 * Loads the program. If the program waits for something that can no longer happen, the script exits with 13, as Node does for a
 * main module.
 */
const START_SCRIPT = `const unfinished = () => void (process.exitCode ??= 13);
process.on("beforeExit", unfinished);
import("./quorate.js").then(() => process.off("beforeExit", unfinished));
`;

const require = createRequire(import.meta.url);
const PACKAGES = Object.keys(MANIFEST.dependencies);
const addon = (path: Addon): { path: string; external: true } => ({ path, external: true });

/** Replaces the modules that load an addon or a thread's script from a file, since the standalone program is only one file. */
const WITHOUT_FILES: Plugin = {
  name: "without-files",
  setup(bundler) {
    bundler.onResolve({ filter: /^@node-rs\/crc32$/ }, () => addon("crc32.addon"));
    bundler.onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
      importer.includes("/classic-level/") ? addon("classic-level.addon") : null,
    );
    bundler.onResolve({ filter: /\/base\/thread-script\.ts$/ }, () => ({
      path: resolve("node/tooling/build/executable/thread-script.ts"),
    }));
  },
};

/**
 * Replaces each package that is loaded with `import()` by a stub, which calls `require` for the package's own bundle. Otherwise,
 * in a split bundle, `import()` of a CommonJS package would give only a default export. The stub exports `then`, so `import()`
 * treats it like a promise, and resolves with the package.
 *
 * If a library loads the package, the stub requires the program's copy instead. OpenTelemetry loads grpc-js that way, and a
 * second copy would reject the program's credentials.
 */
const ON_DEMAND: Plugin = {
  name: "on-demand",
  setup(bundler) {
    // OpenTelemetry's ES modules load grpc-js through `createRequire`, which the bundler cannot follow.
    bundler.onResolve({ filter: /^@opentelemetry\// }, ({ path, importer }) => ({
      path: createRequire(importer).resolve(path),
    }));
    bundler.onResolve({ filter: /^[^.]/ }, ({ path, kind, namespace, importer }) => {
      // The stub's own `require` stays in the bundle, and loads the package at run time.
      if (namespace === "on-demand") return { path, external: true };
      if (!kind.startsWith("dynamic") || !PACKAGES.includes(path)) return null;
      return { path, namespace: importer.includes("/node_modules/") ? "shared" : "on-demand" };
    });
    for (const namespace of ["on-demand", "shared"])
      bundler.onLoad({ filter: /./, namespace }, ({ path }) => ({
        contents: `export const then = (resolve) => resolve(require("${path}"));`,
        resolveDir: resolve("."),
      }));
  },
};

export interface Scripts {
  /** The text of each file that is embedded in the executable, by file name. */
  readonly assets: ReadonlyMap<string, string>;
  readonly licenses: string;
}

export async function bundleScripts(): Promise<Scripts> {
  const common = {
    ...ESBUILD_OPTIONS,
    // The target of tsconfig.json, so that this program has the same code as the package.
    target: "es2025",
    outdir: "assets",
    write: false,
  } as const;
  const unsplit = { ...common, splitting: false, banner: {}, plugins: [WITHOUT_FILES] };
  const { script, plugin } = await quickStart();
  const program = await build({
    ...common,
    entryPoints: Object.entries(MEMBER_SCRIPTS).map(([out, path]) => ({ in: `${path}.ts`, out })),
    // Only a checkout bundles the console's page at run time. The executable has the finished page among its assets.
    external: ["*/bundle-page.ts"],
    plugins: [WITHOUT_FILES, ON_DEMAND, plugin],
  });
  // Bundles the packages that the program still refers to by name: the on-demand ones, and those loaded through `createRequire`.
  const packages = await build({
    ...unsplit,
    format: "cjs",
    entryPoints: PACKAGES.filter((name) =>
      program.outputFiles.some(({ text }) => text.includes(`("${name}")`)),
    ).map((name) => ({ in: require.resolve(name), out: basename(assetOfPackage(name), ".cjs") })),
    outExtension: { ".js": ".cjs" },
  });
  // The loader runs first in each thread, and makes all other modules load from the embedded assets.
  const loader = await build({
    ...unsplit,
    format: "iife",
    entryPoints: [{ in: "node/tooling/build/executable/loader.ts", out: basename(LOADER, ".js") }],
  });
  const page = await bundlePage("node/console");
  const files = [program, packages, loader].flatMap(({ outputFiles }) => outputFiles);
  return {
    assets: new Map([
      ...files.map(({ path, text }) => [basename(path), withoutBuiltinImports(text)] as const),
      [script.name, script.text],
      ...page.files,
      [START, START_SCRIPT],
    ]),
    licenses: licenses([program.metafile, packages.metafile, page.metafile]),
  };
}
