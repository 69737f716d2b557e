/**
 * Bundles a program for simulated machines. What it uses of Node (timers, clocks, random numbers, files, sockets) is that of the
 * machine on which it runs.
 */
import crypto from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Script } from "node:vm";
import { build, type Plugin } from "esbuild";
import { Machine } from "./machine.ts";
import { NET } from "./sockets.ts";
import { GLOBALS, TIMER_PROMISES } from "./timers.ts";
import { ZLIB } from "./zlib.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const PARTS = "test/model/simulation/machines/parts";
const requireReal = createRequire(import.meta.url);

/** Modules of the product that a part of the simulation replaces. */
const REPLACED: Readonly<Record<string, string>> = {
  "src/backend/level.ts": "level.ts",
  "src/backend/level/verify.ts": "verify-files.ts",
  "node/replica/storage/log-thread.ts": "log-thread.ts",
  "node/replica/storage/page-cache.ts": "page-cache.ts",
  "node/replica/storage/write-thread-choice.ts": "write-thread-choice.ts",
  "node/server/auth/passwords.ts": "passwords.ts",
  "node/replica/peer/grpc-js.ts": "grpc-js.ts",
  "node/base/runtime/logger.ts": "logger.ts",
  "node/base/runtime/scheduler.ts": "scheduler.ts",
  "node/server/serve.ts": "serve.ts",
  "node/server/warm-up.ts": "warm-up.ts",
  "src/backup/s3.ts": "s3.ts",
  "src/process/libc.ts": "libc.ts",
  "src/process/logger.ts": "logger.ts",
  "src/process/read-cached.ts": "read-cached.ts",
};

/** The global names that the program gets from its machine. */
const SCOPE = [
  "module",
  "exports",
  "require",
  "process",
  "performance",
  "AbortSignal",
  "Date",
  "Math",
  "setTimeout",
  "setInterval",
  "setImmediate",
  "clearTimeout",
  "clearInterval",
  "clearImmediate",
];

/** A text of one file is replaced by another, for a deliberate bug or another constant. */
export interface SourceChange {
  readonly file: string;
  /** Must occur exactly once. */
  readonly find: string;
  readonly replace: string;
}

export interface ProgramOptions {
  /** A folder with other sources than this checkout's, and with the parts that fit them. */
  readonly root?: string;
  /** Where those parts are, below `root`. */
  readonly parts?: string;
  readonly changes?: readonly SourceChange[];
  /**
   * Gives each process a copy of its own, which is slow, because each is optimized again. Processes may share one, as long as its
   * modules keep only constants and scratch memory: then a run has the same trace in both ways.
   */
  readonly isSeparate?: boolean;
}

export class Program<Exports> {
  /** Returns a function with the names of the scope as parameters. */
  readonly #script: Script;
  readonly #isSeparate: boolean;
  #shared: Exports | null = null;

  static async build<Exports>(
    entry: string,
    { root = ROOT, parts = PARTS, changes = [], isSeparate = false }: ProgramOptions = {},
  ): Promise<Program<Exports>> {
    const { outputFiles } = await build({
      entryPoints: [join(root, parts, entry)],
      bundle: true,
      format: "cjs",
      platform: "node",
      target: "node26",
      packages: "external",
      external: ["simulated:machine"],
      define: {
        "import.meta.url": JSON.stringify("file:///program.js"),
        BUNDLED_COMMIT: JSON.stringify("simulated"),
      },
      sourcemap: "inline",
      sourceRoot: ROOT,
      write: false,
      outdir: ROOT,
      logLevel: "error",
      plugins: [replaceParts(root, join(root, parts)), changeSources(root, changes)],
    });
    return new Program(outputFiles[0]?.text ?? "", isSeparate);
  }

  private constructor(code: string, isSeparate: boolean) {
    this.#isSeparate = isSeparate;
    const wrapped = `(function (${SCOPE.join(", ")}) { ${code}\n})`;
    this.#script = new Script(wrapped, { filename: "program.js" });
  }

  /** Returns the program for the process that begins. */
  load(): Exports {
    if (this.#isSeparate) return this.#copy();
    this.#shared ??= this.#copy();
    return this.#shared;
  }

  #copy(): Exports {
    const modules: Readonly<Record<string, unknown>> = {
      "simulated:machine": {
        get machine() {
          return Machine.running;
        },
      },
      "node:fs": ofRunning(({ fs }) => fs),
      "node:fs/promises": ofRunning(({ fs }) => fs.promises),
      "node:net": NET,
      "node:zlib": ZLIB,
      "node:timers/promises": TIMER_PROMISES,
      "node:perf_hooks": { performance: GLOBALS.performance },
      "node:crypto": { ...crypto, ...RANDOM },
      "node:dns/promises": {
        lookup: (address: string) => Promise.resolve([{ address, family: 4 }]),
      },
    };
    const module = { exports: {} };
    const scope: Readonly<Record<string, unknown>> = {
      module,
      exports: module.exports,
      require: (name: string): unknown => modules[name] ?? requireReal(name),
      ...GLOBALS,
      process: ofRunning(({ processObject }) => processObject),
    };
    const run = this.#script.runInThisContext() as (...values: unknown[]) => void;
    run(...SCOPE.map((name) => scope[name]));
    return module.exports as Exports;
  }
}

/** Returns where the sources in `root` have a file of this checkout. Earlier releases have no folders for the layers. */
function locate(root: string, file: string): string {
  if (existsSync(join(root, file))) return join(root, file);
  if (root === ROOT) throw new Error(`${file} does not exist`);
  return join(root, file.replace(/^node\/(base|replica|server)\//, "node/"));
}

function replaceParts(root: string, parts: string): Plugin {
  const byPath = new Map(
    Object.entries(REPLACED).map(([file, part]) => [locate(root, file), part]),
  );
  return {
    name: "replace parts",
    setup: (bundler) => {
      bundler.onResolve({ filter: /^@grpc\/grpc-js$/ }, () => ({
        path: join(parts, "grpc-library.ts"),
      }));
      bundler.onResolve({ filter: /^\./ }, ({ path, importer, resolveDir }) => {
        const part = byPath.get(resolve(resolveDir, path));
        // A release has only the parts that it needed.
        return part === undefined || dirname(importer) === parts || !existsSync(join(parts, part))
          ? null
          : { path: join(parts, part) };
      });
    },
  };
}

function changeSources(root: string, changes: readonly SourceChange[]): Plugin {
  const byPath = Map.groupBy(changes, ({ file }) => locate(root, file));
  const names = changes.map(({ file }) => basename(file).replaceAll(".", "\\."));
  return {
    name: "change sources",
    setup: (bundler) => {
      if (changes.length === 0) return;
      bundler.onLoad({ filter: new RegExp(`/(${names.join("|")})$`) }, async ({ path }) => {
        const found = byPath.get(path);
        if (found === undefined) return null;
        let contents = await readFile(path, "utf8");
        for (const { file, find, replace } of found) {
          const parts = contents.split(find);
          if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times: ${find}`);
          contents = parts.join(replace);
        }
        return { contents, loader: "ts" };
      });
    },
  };
}

/** Has the properties that the object of the running machine has. */
function ofRunning(choose: (machine: Machine) => object): object {
  return new Proxy(
    {},
    {
      get: (_, name) => Reflect.get(choose(Machine.running), name) as unknown,
      set: (_, name, value) => Reflect.set(choose(Machine.running), name, value),
      has: (_, name) => Reflect.has(choose(Machine.running), name),
      ownKeys: () => Reflect.ownKeys(choose(Machine.running)),
      getOwnPropertyDescriptor: (_, name) => {
        const found = Reflect.getOwnPropertyDescriptor(choose(Machine.running), name);
        return found && { ...found, configurable: true };
      },
    },
  );
}

function randomBytes(size: number): Buffer {
  const { random } = Machine.running;
  const bytes = Buffer.alloc(size);
  for (let at = 0; at < size; at++) bytes[at] = random.bits();
  return bytes;
}

/** Random numbers decide nothing but what the seed decides. */
const RANDOM = {
  randomBytes,
  randomInt: (from: number, end?: number): number => {
    const { random } = Machine.running;
    return end === undefined ? random.between(0, from) : random.between(from, end);
  },
  randomUUID: (): string => randomBytes(16).toString("hex"),
};
