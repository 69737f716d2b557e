/** Shortens the start of the `quorate` program, in the package and in the standalone program. See "Start" in DESIGN.md. */
import { hash } from "node:crypto";
import { resolve } from "node:path";
import { type Metafile, type OnResolveResult, type OutputFile, type Plugin, build } from "esbuild";
import { FREQUENT_COMMANDS } from "../../cli/ctl/ctl.ts";
import { ESBUILD_OPTIONS } from "./bundling.ts";

const FROM_SOURCES = {
  ...ESBUILD_OPTIONS,
  splitting: false,
  banner: {},
  // The target of tsconfig.json.
  target: "es2025",
  write: false,
} as const;

const outside = (path: string): OnResolveResult => ({ path, external: true });

/** The modules that the script of the frequent commands imports, but does not contain. */
const OUTSIDE_OF_SCRIPT: Plugin = {
  name: "outside-of-script",
  setup(bundler) {
    // This module is large, and only `get --decode` needs it. It takes and returns only plain data.
    bundler.onResolve({ filter: /\/reports\/value\.ts$/ }, () => outside("./show-value.js"));
    // Only the other commands need the first, and only a gRPC server the second.
    bundler.onResolve({ filter: /^\.\/commands\.ts$|^@grpc\/proto-loader$/ }, ({ path }) =>
      outside(path),
    );
  },
};

export interface QuickStart {
  /** The script of the frequent commands, which belongs beside the program's bundle. */
  readonly script: { readonly name: string; readonly text: string; readonly metafile: Metafile };
  /** The plugin for the program's bundle. */
  readonly plugin: Plugin;
}

export async function quickStart(): Promise<QuickStart> {
  const { outputFiles, metafile } = await build({
    ...FROM_SOURCES,
    entryPoints: ["node/cli/frequent.ts"],
    format: "cjs",
    banner: { js: "(function (module, require, importMeta) {" },
    footer: { js: "})" },
    define: { ...ESBUILD_OPTIONS.define, "import.meta": "importMeta" },
    // Node allows `import()` in such a script only with an experimental option, so it becomes `require`.
    supported: { "dynamic-import": false },
    // Names stay, for the sake of stack traces. Node prints the whole line of an uncaught error.
    minifyWhitespace: true,
    lineLimit: 200,
    plugins: [OUTSIDE_OF_SCRIPT],
  });
  const text = textOf(outputFiles);
  const name = `frequent-${hash("sha256", text).slice(0, 16)}.cjs`;
  return { script: { name, text, metafile }, plugin: mainInOneFile(name) };
}

/** Gives node/main its own copy of its static imports. As chunks that it shares with the member, they would be ten files. */
function mainInOneFile(scriptName: string): Plugin {
  const keepDynamicImports: Plugin = {
    name: "keep-dynamic-imports",
    setup(bundler) {
      bundler.onResolve({ filter: /^\./ }, ({ path, kind, resolveDir }) =>
        kind === "dynamic-import" ? { path: resolve(resolveDir, path), external: true } : null,
      );
    },
  };
  return {
    name: "main-in-one-file",
    setup(bundler) {
      bundler.onLoad({ filter: /\/node\/main\.[jt]s$/ }, async ({ path }) => {
        const { outputFiles } = await build({
          ...FROM_SOURCES,
          entryPoints: [path],
          define: {
            FREQUENT_SCRIPT: JSON.stringify({
              name: scriptName,
              words: [...FREQUENT_COMMANDS.keys()],
            }),
          },
          plugins: [keepDynamicImports],
        });
        return { contents: textOf(outputFiles) };
      });
    },
  };
}

function textOf(files: readonly OutputFile[]): string {
  return files.map(({ text }) => text).join("");
}

/**
 * Replaces the imports of Node's modules in a bundled file. An `import` reads all exports of such a module, and so loads what
 * Node would load on demand, such as WebCrypto.
 */
export function withoutBuiltinImports(text: string): string {
  return text
    .replaceAll(/^import "node:[\w/]+";\n/gm, "")
    .replaceAll(
      /^import (\{[^}]*\}|\w+) from ("node:[\w/]+");$/gm,
      (_, names: string, id: string) =>
        `const ${names.replaceAll(" as ", ": ")} = process.getBuiltinModule(${id});`,
    );
}
