/** Reads the systemd unit of the manual. */
import { readFileSync } from "node:fs";

const PAGE = readFileSync(new URL("../../../docs/three-machines.md", import.meta.url), "utf8");

/** Returns the value, or undefined if the section does not set it. systemd ignores a setting in the wrong section. */
export function unitSetting(section: string, name: string): string | undefined {
  const lines = PAGE.split(`\n[${section}]\n`)[1]?.split("\n\n")[0] ?? "";
  return new RegExp(`^${name}=(.*)$`, "m").exec(lines)?.[1];
}
