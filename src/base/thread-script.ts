/**
 * Finds the script of a worker thread, which is beside the module that starts the thread. The script's extension differs between
 * the sources and a build. `moduleUrl` is the `import.meta.url` of that module.
 */
export function threadScript(moduleUrl: string, name: string): URL {
  return new URL(`./${name}${moduleUrl.slice(moduleUrl.lastIndexOf("."))}`, moduleUrl);
}

/** The `execArgv` of a thread. */
export const THREAD_FLAGS: string[] = [];
