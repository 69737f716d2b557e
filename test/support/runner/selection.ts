/** Finds the tests for a source file or folder, from the imports. */
import { basename, dirname } from "node:path";
import { type SourceFile, importsOf, resolveImport } from "../scan.ts";

/** The suites whose folders mirror those of the sources. Their tests load the code that they test. */
const MIRRORED = /^test\/unit\/(?!conventions\/)/;
/** The suites that run a whole program, so that imports say nothing. Their files are named after topics. */
const BY_TOPIC = /^test\/(?:process|model\/operator)\//;

/**
 * The test files in `path`, if there are any. Otherwise the tests that load it with the fewest modules in between, those of its
 * folder that load it at all, and those whose name begins with its name.
 */
export function testsFor(path: string, files: readonly SourceFile[]): string[] {
  const tests = files.map((file) => file.path).filter((file) => file.endsWith(".test.ts"));
  const inside = tests.filter((test) => isIn(test, path));
  if (inside.length > 0) return inside;

  const distances = distancesTo(path, files);
  if (distances.size === 0) return [];
  const loading = tests.filter((test) => MIRRORED.test(test) && distances.has(test));
  const least = Math.min(...loading.map((test) => distances.get(test) ?? Infinity));
  const folder = path.endsWith(".ts") ? dirname(path) : path;
  // Much of the member is tested only from outside, by the requests of `single`.
  const topics = [basename(path, ".ts"), ...(isIn(path, "node") && least > 1 ? ["single"] : [])];
  const isOnTopic = (test: string): boolean =>
    BY_TOPIC.test(test) &&
    test
      .replace(BY_TOPIC, "")
      .split(/[/.]/)
      .slice(0, -2)
      .some((name) => topics.some((topic) => `${name}-`.startsWith(`${topic}-`)));
  return [
    ...loading.filter((test) => distances.get(test) === least || isIn(mirrorOf(test), folder)),
    ...tests.filter(isOnTopic),
  ];
}

/** The folders of test/unit/property leave out `src`. */
function mirrorOf(test: string): string {
  return test.replace("test/unit/property/", "src/").replace(MIRRORED, "");
}

export function isIn(file: string, path: string): boolean {
  return file === path || file.startsWith(`${path}/`);
}

type Graph = ReadonlyMap<string, readonly { readonly importer: string }[]>;
/** The runner asks about every file of a change. */
const graphs = new WeakMap<readonly SourceFile[], Graph>();

function graphOf(files: readonly SourceFile[]): Graph {
  const imports = files.flatMap((file) =>
    importsOf(file.text.replaceAll(/^import type [^;]*;/gm, "")).map((specifier) => ({
      importer: file.path,
      imported: resolveImport(file.path, specifier),
    })),
  );
  return Map.groupBy(imports, ({ imported }) => imported);
}

/** For each file that loads something in `path`, the length of the shortest chain of imports. */
function distancesTo(path: string, files: readonly SourceFile[]): Map<string, number> {
  const importsByTarget = graphs.get(files) ?? graphOf(files);
  graphs.set(files, importsByTarget);
  const distances = new Map(
    files.filter((file) => isIn(file.path, path)).map((file) => [file.path, 0]),
  );
  // The loop also visits the entries that it adds, nearest first.
  for (const [file, distance] of distances) {
    for (const { importer } of importsByTarget.get(file) ?? [])
      if (!distances.has(importer)) distances.set(importer, distance + 1);
  }
  return distances;
}
