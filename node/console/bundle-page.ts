/** Joins the sources of the console's page and their libraries into one script and one style sheet. */
import { basename } from "node:path";
import { build, type Metafile } from "esbuild";

export interface BundledPage {
  /** The text of each file, by its name. */
  readonly files: ReadonlyMap<string, string>;
  readonly metafile: Metafile;
}

/** `sources` is the folder node/console. */
export async function bundlePage(sources: string): Promise<BundledPage> {
  const { outputFiles, metafile } = await build({
    entryPoints: { console: `${sources}/page/main.tsx` },
    bundle: true,
    minify: true,
    format: "esm",
    outdir: ".",
    write: false,
    metafile: true,
    logLevel: "warning",
  });
  return { files: new Map(outputFiles.map(({ path, text }) => [basename(path), text])), metafile };
}
