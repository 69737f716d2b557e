/** How rows are declared. */
import type { Client } from "../../../src/client/client.ts";
import { targetOf } from "../comparison.ts";
import { base64, type Fixture, type Given } from "./fixtures.ts";
import { type Cost, type Expected, send, timeCall, timeCommand, withMembers } from "./meter.ts";
import type { Scene } from "./scene.ts";

export interface Operation {
  /** They are set up in this order, and are not timed. */
  readonly fixtures: readonly Fixture[];
  time(scene: Scene, given: Given): Promise<Cost>;
}

export interface Row {
  readonly name: string;
  /** The commands, routes, or calls that the row measures. For a command, it is the whole line. */
  readonly covers: readonly string[];
  readonly quorate: Operation;
  readonly etcd: Operation;
  /** What `etcd` runs, if etcd has no counterpart. */
  readonly baseline?: string;
  /** The cost cannot depend on the data, so the smallest store is enough. */
  readonly isFixed?: true;
  /** The row changes much of the data, so it runs after the others. */
  readonly changesData?: true;
}

interface Options extends Pick<Row, "changesData"> {
  /** The fixtures that the row needs, besides those that its text names. */
  readonly given?: Fixture | readonly Fixture[];
}

type CommandOptions = Options & Expected & { readonly name?: string; readonly stdin?: string };
/** etcd's command line, or one that does similar work. By default, etcdctl runs the same line as `ctl`. */
type Counterpart = { readonly etcd?: string; readonly baseline?: string };

export function fixed(rows: readonly Row[]): Row[] {
  return rows.map((row) => ({ ...row, isFixed: true }));
}

function fixturesIn(template: string, given: Options["given"] = []): Fixture[] {
  const named = template.match(/(?<=\$)\w+/g) ?? [];
  return [...new Set([given, named].flat())] as Fixture[];
}

function expand(template: string, given: Given, idRadix: number): string {
  return template.replaceAll(/\$(\w+)/g, (_, name: Fixture) => {
    const value = given[name];
    return typeof value === "bigint" ? value.toString(idRadix) : String(value);
  });
}

/** Also measures the members of the scene's cluster. */
export function operation(fixtures: readonly Fixture[], time: Operation["time"]): Operation {
  return {
    fixtures,
    time: (scene, given) => withMembers(targetOf(scene.cluster).pids, () => time(scene, given)),
  };
}

/** `ctl` gets the endpoints of the scene's cluster, unless the line has others. */
export function commandLine(line: string, options: CommandOptions = {}): Operation {
  return operation(fixturesIn(line, options.given), (scene, given) => {
    const endpoints = line.includes("--endpoints") ? "" : ` --endpoints=${scene.cluster.endpoints}`;
    return timeCommand(scene, expand(line, given, 16).replace(/^ctl/, `$&${endpoints}`), options);
  });
}

/** `line` is what follows `quorate`. */
export function command(line: string, options: CommandOptions & Counterpart = {}): Row {
  const { name = line, etcd = line, baseline, changesData } = options;
  return {
    name,
    covers: [line],
    quorate: commandLine(line, options),
    etcd: baseline === undefined ? commandLine(etcd, options) : commandLine(baseline),
    baseline: baseline?.replace(/^ctl/, "etcdctl"),
    changesData,
  };
}

/** `name` begins with the path. In the body, `<text>` stands for the text in base64. Without a body, the request is a GET. */
export function route(
  name: string,
  body?: string,
  options: Options & Expected & { readonly baseline?: string } = {},
): Row {
  const [path = ""] = name.split(" ");
  const { baseline, changesData } = options;
  const requestTo = (to: string): Operation =>
    operation(fixturesIn(body ?? "", options.given), async (scene, given) => {
      const json =
        body && expand(body, given, 10).replaceAll(/<(.*?)>/g, (_, text) => `"${base64(text)}"`);
      const { ms } = await timeCall(() =>
        send(scene, to, json, { ...options, token: given.token }),
      );
      return { ms };
    });
  const [quorate, etcd] = [requestTo(path), requestTo(baseline ?? path)];
  return { name, covers: [path], quorate, etcd, baseline, changesData };
}

type Work = (client: Client, scene: Scene, given: Given) => Promise<unknown>;

/** `name` lists the methods, such as `Client.lock, Lock.unlock`. `work` fails by throwing, or by returning false or null. */
export function call(name: string, work: Work, options: Options & { baseline?: Row } = {}): Row {
  const { baseline, changesData } = options;
  const quorate = operation(fixturesIn("", options.given), (scene, given) =>
    timeCall(() => work(scene.client, scene, given)),
  );
  const covers = name.match(/[A-Z]\w+\.\w+/g) ?? [];
  return {
    name,
    covers,
    quorate,
    etcd: baseline?.etcd ?? quorate,
    baseline: baseline?.name,
    changesData,
  };
}
