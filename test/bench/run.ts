/**
 * The benchmarks. docs/performance.md has their results, and explains the method.
 *
 *   npm run bench -- [TABLE…] [--rounds 3] [--keys 60000] [--json FILE] [--a quorate] [--b etcd]
 *   npm run bench -- --write [--rounds 3]
 *   npm run bench -- day [--seconds 15]
 *   npm run bench -- small [--nodes 1|3] [--only REGEXP]
 *   npm run bench -- sick [--only REGEXP] [--list] [--seconds N] [--rounds 1] [--jobs 1] [--b none] [--logs FOLDER] [--json FILE]
 *   npm run bench -- sick --write
 *   npm run bench -- size [--store pods,large,small] [--keys N] [--value-kib 2,10] [--memory-mib 1024] [--write-mb 0]
 *                         [--seconds 240] [--only REGEXP] [--b none] [--json FILE]
 *   npm run bench -- --check
 *   npm run bench -- timings|age|large|archive|heavy|wide [OPTION…]
 *
 * The tables are in compare.ts; the default is all but `slow` and `small`. The exit code is 1 if a floor is missed.
 * `--b ../other` compares with another checkout of Quorate, in which `npm ci` was run. `npm run bench` builds this one first.
 * `--write` also puts the figures into docs/performance.md and the README.
 *
 * `sick` runs by itself, and by default only the `DEFAULT_ROWS` of sick-rows.ts. `--only .` selects all, which takes hours.
 * `--jobs` measures several rows at the same time; each needs up to half a core. The `busy` rows run alone, and also
 * measure release 0.2.0, unless `--b` is `none`.
 *
 * `size` runs by itself too, and needs root. `--seconds` is the time limit of each of its steps. `--only` chooses the steps that
 * follow the creates, and `--write-mb` adds writes to each second of the catch-up. Each store gets a JSON file of its own.
 *
 * The files of the same names describe the options of `timings`, `age`, `large`, `archive`, and `heavy`.
 * wide/main.ts describes those of `wide`.
 */

/** Each reads its own options. */
const PROGRAMS: Readonly<Record<string, () => Promise<unknown>>> = {
  timings: () => import("./timings.ts"),
  age: () => import("./age.ts"),
  large: () => import("./large.ts"),
  archive: () => import("./archive.ts"),
  heavy: () => import("./heavy.ts"),
  wide: () => import("./wide/main.ts"),
};

const program = new Map(Object.entries(PROGRAMS)).get(process.argv[2] ?? "");
if (program === undefined) await import("./compare.ts");
else {
  process.argv.splice(2, 1);
  await program();
}
