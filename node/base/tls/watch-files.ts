/**
 * Watches a member's TLS files, so that it can reload them. Reports a change at once if the operating system notices it, and
 * polls every few seconds in any case.
 */
import { type FSWatcher, watch } from "node:fs";
import { basename, dirname } from "node:path";

/** Polling is needed because network file systems report no changes. */
const POLL_MS = 5_000;
/** The link that Kubernetes exchanges to replace all files of a mounted Secret at once. */
const MOUNTED_LINK = "..data";

/** Calls back when files may have changed: the caller compares them. Returns a function that stops watching. */
export function watchFiles(paths: readonly string[], onMaybeChanged: () => void): () => void {
  const watchers: FSWatcher[] = [];
  for (const folder of new Set(paths.map((path) => dirname(path)))) {
    const names = new Set(
      paths.filter((path) => dirname(path) === folder).map((path) => basename(path)),
    );
    names.add(MOUNTED_LINK);
    try {
      const watcher = watch(folder, { persistent: false }, (_event, name) => {
        // Ignores other files in the folder, which may change all the time.
        if (name === null || names.has(name)) onMaybeChanged();
      });
      // The folder was deleted, or the system allows no more watches. Polling continues.
      watcher.on("error", () => watcher.close());
      watchers.push(watcher);
    } catch {
      // Polling continues, as above.
    }
  }
  const timer = setInterval(onMaybeChanged, POLL_MS).unref();
  return () => {
    clearInterval(timer);
    for (const watcher of watchers) watcher.close();
  };
}
