/** The files of the console's page. A build has them beside this module; a checkout bundles them when the console starts. */
import { readFile } from "node:fs/promises";
import { getAsset, isSea } from "node:sea";

export interface Asset {
  readonly type: string;
  readonly body: string;
}

const INDEX_HTML = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Quorate</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="/console.css">
<script type="module" src="/console.js"></script>
<div id="app"></div>
<noscript>The console needs JavaScript.</noscript>
</html>
`;

/**
 * Reads a file that the build has produced. The standalone program, a single executable application (SEA), contains its files.
 */
async function readBuilt(name: string): Promise<string> {
  return isSea() ? getAsset(name, "utf8") : await readFile(new URL(name, import.meta.url), "utf8");
}

/** Returns the files of the page by their URL paths. */
export async function loadAssets(): Promise<ReadonlyMap<string, Asset>> {
  const isCheckout = import.meta.url.endsWith(".ts");
  const bundledFiles = isCheckout
    ? (await (await import("./bundle-page.ts")).bundlePage(import.meta.dirname)).files
    : null;
  const asset = async (name: string, type: string): Promise<[string, Asset]> => {
    const body = bundledFiles?.get(name) ?? (await readBuilt(name));
    return [`/${name}`, { type, body }];
  };
  return new Map([
    ["/", { type: "text/html", body: INDEX_HTML }],
    await asset("console.js", "text/javascript"),
    await asset("console.css", "text/css"),
  ]);
}
