/** Types the commands of docs/kubeadm.md on the machines that the first line of each block names. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { ROOT } from "../../support/scan.ts";
import { KUBEADM_PAGE } from "../../support/kubernetes-pages.ts";
import { codeBlocks, sectionOf } from "../../support/markdown.ts";
import { type Machine, QUORATE } from "./machines.ts";

const TEXT = readFileSync(join(ROOT, KUBEADM_PAGE), "utf8");

export function blocksOf(heading: string): string[] {
  return codeBlocks(sectionOf(TEXT, heading)).map(({ code }) => code);
}

/** `etcd.local` as the page has it, with this release's tag. */
export const LOCAL: { readonly imageRepository: string; readonly imageTag: string } = {
  ...parse(blocksOf("Create a cluster")[1] ?? "").etcd.local,
  imageTag: QUORATE.split(":")[1],
};

/** A command that takes the place of the user's editor, and sets `etcd.local` in kubeadm's ConfigMap. */
export function editorFor(local: object): string {
  const added = Object.entries(local).map(([name, value]) => `\\n        ${name}: ${value}`);
  const edit = `/^ \\{8\\}image\\(Repository\\|Tag\\):/d; s|^ *local:$|&${added.join("")}|`;
  return `export KUBE_EDITOR="sed -i '${edit}'"`;
}

/** Runs commands in a shell that was prepared as the page says. */
export function typeOn(machine: Machine, commands: string): Promise<string> {
  const variables = (blocksOf("Prepare a shell")[0] ?? "")
    .replace(/^NAME=\S+ IP=\S+/, `NAME=${machine.name} IP=${machine.ip}`)
    .replace(/^IMAGE=.*/m, `IMAGE=${QUORATE}`)
    .replaceAll("10.0.0.", "10.87.0.");
  return machine.sh(variables + commands);
}

/** `setup` runs first in each shell. Resolves with the output. */
export async function typeBlocks(
  machines: readonly Machine[],
  blocks: readonly string[],
  setup = "",
): Promise<string> {
  const [first = assert.fail(), ...others] = machines;
  const outputs: Promise<string>[] = [];
  for (const block of blocks) {
    const begin = (machine: Machine): Promise<string> => {
      const output = typeOn(machine, `${setup}\n${block}`);
      outputs.push(output);
      return output;
    };
    const [where] = block.split("\n");
    switch (where) {
      case "# on one node":
        await begin(first);
        // Second shells end with this step.
        await Promise.all(outputs);
        if (block.includes("snapshot save"))
          for (const other of others) first.copyTo(other, "snapshot.db");
        break;
      case "# on each node":
        await Promise.all(machines.map(begin));
        break;
      case "# on each node, in a second shell":
        for (const machine of machines) begin(machine).catch(() => {});
        break;
      case "# on each node, one at a time":
      case "# on each other node, one at a time":
        for (const machine of where.includes("other") ? others : machines) await begin(machine);
        break;
      default:
        assert.fail(`this block does not say where it runs:\n${block}`);
    }
  }
  return (await Promise.all(outputs)).join("");
}
