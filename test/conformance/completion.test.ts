// @needs control-plane, shells
/** Tab in real shells completes `quorate`, and kubectl completes `kubectl quorate`. */
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, describe, it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { run, tool } from "../support/tools.ts";
import { Terminal } from "../support/terminal.ts";

const SHELLS = {
  bash: { start: "bash --noprofile --norc -i", load: "source <(quorate completion bash)" },
  zsh: {
    start: "zsh -f -i",
    load: "autoload -U compinit; compinit -D; source <(quorate completion zsh)",
  },
  fish: { start: "fish --no-config -i", load: "quorate completion fish | source" },
};

describe("completion", () => {
  const folder = mkdtempSync(join(tmpdir(), "completion-"));
  const environment = {
    PATH: [folder, process.env["PATH"] ?? ""].join(delimiter),
    HOME: folder,
    TERM: "xterm",
  };
  for (const name of ["quorate", "kubectl-quorate", "kubectl_complete-quorate"]) {
    const program = join(ROOT, `node/bin/${name.replace("_", "-")}.js`);
    writeFileSync(join(folder, name), `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`);
    chmodSync(join(folder, name), 0o755);
  }
  after(() => rmSync(folder, { recursive: true }));

  for (const [shell, { start, load }] of Object.entries(SHELLS))
    it(`${shell} completes commands, flags and values`, async () => {
      const terminal = new Terminal(`"${tool(shell)}" ${start.replace(/^\S+ /, "")}`, environment);
      try {
        terminal.type(`${load}; echo load""ed\r`);
        await terminal.shows("loaded");
        terminal.type("quorate ctl lease timeto\t");
        await terminal.shows("timetolive");
        terminal.type("--hex --insecure-sk\t");
        await terminal.shows("--insecure-skip-tls-verify");
        // A new line, since shells break long ones in the middle of a word.
        terminal.type("\u0015quorate ctl get --write-out=ta\t");
        await terminal.shows("--write-out=table");
      } finally {
        await terminal.close();
      }
    });

  for (const [shell, { start, load }] of Object.entries(SHELLS))
    it(`${shell} completes and runs quorate in a checkout, where it is not on the PATH`, async () => {
      const program = `"${join(folder, "quorate")}"`;
      const line = `"${tool(shell)}" ${start.replace(/^\S+ /, "")}`;
      const terminal = new Terminal(line, { ...environment, PATH: "/usr/bin:/bin" });
      try {
        terminal.type(`${load.replace("quorate", program)}; echo load""ed\r`);
        await terminal.shows("loaded");
        terminal.type("quorate ctl versi\t");
        await terminal.shows("on");
        terminal.type("\r");
        await terminal.shows("API version");
      } finally {
        await terminal.close();
      }
    });

  it("kubectl asks for the commands of the plugin", async () => {
    const { stdout } = await run([tool("kubectl"), "__complete", "quorate", "def"], {
      env: environment,
    });
    assert.match(stdout, /^defrag\t.*\n:4\n/);
  });
});
