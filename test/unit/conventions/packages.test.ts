/** npm reads each package.json by itself, so what two of them share stands in both. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join, matchesGlob } from "node:path";
import { it } from "node:test";
import { ROOT, readTree } from "../../support/scan.ts";

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly engines: object;
  readonly scripts: Readonly<Record<string, string>>;
  readonly files: readonly string[];
  readonly dependencies: Readonly<Record<string, string>>;
}

const read = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(ROOT, folder, "package.json"), "utf8")) as Manifest;

it("quorate-client has the version, license, Node, and @grpc/grpc-js of quorate, and no other dependency", () => {
  const [whole, client] = [read("."), read("src/client")];
  for (const field of ["version", "license", "engines"] as const)
    assert.deepEqual(client[field], whole[field], field);
  assert.deepEqual(client.dependencies, { "@grpc/grpc-js": whole.dependencies["@grpc/grpc-js"] });
});

it("quorate has at most 15 scripts, none of which is a shell program or runs when the package is installed", () => {
  const { scripts } = read(".");
  assert.ok(Object.keys(scripts).length <= 15);
  for (const [name, command] of Object.entries(scripts)) {
    assert.doesNotMatch(name, /install$/);
    assert.match(command, /^(node|oxfmt) [\w ./:=-]+$/);
  }
});

const FOR_CONTRIBUTORS = "docs/architecture.md";

function isPacked(path: string): boolean {
  const { files } = read(".");
  if (files.includes(`!${path}`)) return false;
  return (
    path === "README.md" ||
    files.some((entry) => path.startsWith(`${entry}/`) || matchesGlob(path, entry))
  );
}

it("quorate has neither the design notes nor the page for contributors", () => {
  const pages = readTree(["docs", "node", "operator", "src"], /\.md$/).map(({ path }) => path);
  const internal = pages.filter((path) => path.endsWith("DESIGN.md") || path === FOR_CONTRIBUTORS);
  assert.ok(internal.includes("node/DESIGN.md"));
  assert.deepEqual(internal.filter(isPacked), []);
});

it("quorate has every page and manifest that its manual links to", () => {
  const manual = readTree(["docs"], /\.md$/).filter(({ path }) => isPacked(path));
  const targets = manual.flatMap(({ path, text }) =>
    [...text.matchAll(/\]\((?!https?:)([^)#\s]+)/g)].map(([, link = ""]) =>
      join(dirname(path), link),
    ),
  );
  assert.ok(targets.includes("docs/guarantees.md"));
  assert.deepEqual(
    targets.filter((target) => /\.(md|yaml|json)$/.test(target) && !isPacked(target)),
    [],
  );
});

it("only the page for contributors links to design notes", () => {
  const pages = readTree(["docs"], /\.md$/).filter(({ text }) => /DESIGN\.md[#)]/.test(text));
  const paths = pages.map(({ path }) => path);
  assert.deepEqual(
    paths.filter((path) => path !== FOR_CONTRIBUTORS),
    [],
  );
});
