// This file is JavaScript, because an older Node says only "Unknown file extension" of TypeScript.

/** Ends the process with one line if Node is older than `oldest`. The default is `engines` of package.json. */
export function checkNode(name, oldest = "26.15") {
  const [major, minor] = process.versions.node.split(".");
  const [oldestMajor, oldestMinor] = oldest.split(".");
  if ((major - oldestMajor || minor - oldestMinor) >= 0) return;
  console.error(
    `${name}: needs Node ${oldest} or newer, but this is ${process.versions.node}. Install it from https://nodejs.org.`,
  );
  process.exit(2);
}
