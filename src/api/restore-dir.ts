/** Where a restore builds the data that will replace a data directory. */

/** The path of a work directory, up to the restore's nonce. */
export function workDirPrefix(dataDir: string): string {
  return `${dataDir}.restore-`;
}
