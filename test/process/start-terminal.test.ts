/** A member and `npm start` on a terminal: how to connect, and how they stop. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/cluster.ts";
import { run, until } from "../support/tools.ts";
import { Terminal } from "../support/terminal.ts";

const CTRL_C = "\u0003";
const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const MAIN = join(ROOT, "node/main.ts");
const START = join(ROOT, "node/tooling/start.ts");

const folder = mkdtempSync(join(tmpdir(), "quorate-first-"));
let terminal: Terminal | null = null;

afterEach(async () => await terminal?.close());
after(() => rmSync(folder, { recursive: true, force: true }));

function open(...command: readonly string[]): Terminal {
  terminal = new Terminal([process.execPath, ...command].map((word) => `"${word}"`).join(" "));
  return terminal;
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return await new Promise((resolve) => {
    server.on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** One port for clients, and the next one for peers. */
async function freePair(): Promise<number> {
  for (;;) {
    const [port = 0] = await freePorts(1);
    if (port < 65_000 && (await isFree(port + 1))) return port;
  }
}

function member(name: string, port: number, ...flags: readonly string[]): Terminal {
  const [client, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`];
  return open(
    MAIN,
    `--name=${name}`,
    `--data-dir=${join(folder, name)}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    ...flags,
  );
}

function startOne(port: number): Terminal {
  return open(START, "--members=1", `--port=${port}`, `--data-dir=${join(folder, `at-${port}`)}`);
}

/** The example command that the terminal shows. */
async function exampleCommand(shown: Terminal): Promise<string> {
  return (await shown.shows(/\S*quorate ctl .*hello/)).trim();
}

describe("a member on a terminal", () => {
  it("writes readable log lines, says how to connect and how to stop it, and stops with Ctrl-C", async () => {
    const port = await freePair();
    const shown = member("solo", port);
    await shown.shows(/^\S+Z {2}info {3}ready to serve client requests {2}urls=/m);
    await shown.shows(`Member solo is ready. Clients connect to http://127.0.0.1:${port}\r\n`);
    const words = (await exampleCommand(shown)).split(" ");
    await shown.shows(/Ctrl-C stops the member, and so does: kill \d+/);
    const put = await run([process.execPath, MAIN, ...words.slice(1)], { timeoutMs: 30_000 });
    assert.equal(put.stdout, "OK\n", put.stderr);
    shown.type(CTRL_C);
    await shown.shows(/info {3}stopped/);
    assert.equal((await shown.end()).code, 0);
  });

  it("writes JSON with --log-format=json, and shuts down cleanly when its window is closed", async () => {
    const file = join(folder, "json.log");
    const port = await freePair();
    const shown = member("json", port, "--log-format=json", `--log-outputs=stderr,${file}`);
    await shown.shows('"msg":"ready to serve client requests"');
    await shown.close();
    await until("the member has stopped", 20_000, () =>
      /"stopped"/.test(readFileSync(file, "utf8")),
    );
  });

  it("serves even if its log output cannot be written", async () => {
    const port = await freePair();
    const shown = member("full", port, "--log-outputs=stderr,/dev/full");
    const words = (await exampleCommand(shown)).split(" ");
    const put = await run([process.execPath, MAIN, ...words.slice(1)], { timeoutMs: 30_000 });
    assert.equal(put.stdout, "OK\n", put.stderr);
    shown.type(CTRL_C);
    assert.equal((await shown.end()).code, 0);
  });
});

describe("npm start", () => {
  it("shows an example command and a console that work as they are printed", async () => {
    const port = await freePair();
    const shown = startOne(port);
    const page = await fetch(await shown.shows(/http:\S+token=\w+/));
    const command = await exampleCommand(shown);
    assert.match(await page.text(), /<title>Quorate/);
    const put = new Terminal(`cd "${folder}" && ${command}`);
    await put.shows("OK");
    assert.equal((await put.end()).code, 0);
    shown.type(CTRL_C);
    assert.equal((await shown.end()).code, 0);
    // Another test may try the port at this moment.
    await until("the member has stopped", 30_000, () => isFree(port));
  });

  it("starts its console without the shell's settings for another cluster", async () => {
    const flags = `--members=1 --port=${await freePair()} --data-dir="${join(folder, "other")}"`;
    const environment = { ETCDCTL_CACERT: join(folder, "missing.pem") };
    terminal = new Terminal(`"${process.execPath}" "${START}" ${flags}`, environment);
    assert.equal(await terminal.shows(/The console (is at|has not)/), "The console is at");
    terminal.type(CTRL_C);
    assert.equal((await terminal.end()).code, 0);
  });

  it("notices that its member is ready, although the shell's settings would hide that log line", async () => {
    const flags = `--members=1 --port=${await freePair()} --data-dir="${join(folder, "quiet")}"`;
    const environment = { ETCD_LOG_LEVEL: "error", QUORATE_LOG_OUTPUTS: "/dev/null" };
    terminal = new Terminal(`"${process.execPath}" "${START}" ${flags}`, environment);
    await terminal.shows("1 member is ready");
    terminal.type(CTRL_C);
    assert.equal((await terminal.end()).code, 0);
  });

  it("reports why a member cannot start, although it was ready before and another store answers at its port", async () => {
    const port = await freePair();
    mkdirSync(join(folder, `at-${port}`));
    writeFileSync(join(folder, `at-${port}`, "member-1.log"), "ready to serve client requests\n");
    const taken = createHttpServer((_, response) => response.end('{"health":"true"}')).unref();
    await new Promise<void>((resolve) => taken.listen(port, "127.0.0.1", resolve));
    const shown = startOne(port);
    await shown.shows(
      `npm start: member-1 cannot start: --listen-client-urls: cannot listen on 127`,
    );
    assert.equal((await shown.end()).code, 1);
    await new Promise((resolve) => taken.close(resolve));
  });

  it("leaves no member behind when its window is closed", async () => {
    const port = await freePair();
    const shown = startOne(port);
    await exampleCommand(shown);
    await shown.close();
    await until("the member has stopped", 20_000, () => isFree(port));
  });
});
