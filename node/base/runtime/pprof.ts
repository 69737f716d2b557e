/**
 * Encodes the CPU and heap profiles that profiler.ts takes for `--enable-pprof`, so that `go tool pprof` can read them. The
 * format is in github.com/google/pprof, proto/profile.proto.
 */
import type { Runtime } from "node:inspector";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { type FunctionInput, Profile, type SampleInput, StringTable } from "pprof-format";

export interface CallTree {
  readonly frame: Pick<Runtime.CallFrame, "functionName" | "url" | "lineNumber">;
  /** Spent in this function itself, in the profile's unit. */
  readonly value: number;
  readonly children: readonly CallTree[];
}

export interface MeasuredProfile {
  /** Go's names, such as `cpu` in `nanoseconds`. */
  readonly type: string;
  readonly unit: string;
  /** The distance between two samples, in that unit. */
  readonly period: number;
  readonly durationMs: number;
  readonly roots: readonly CallTree[];
}

/** Resolves with the compressed profile. */
export async function encodeProfile(measured: MeasuredProfile): Promise<Uint8Array> {
  const strings = new StringTable();
  const functions = new Map<string, FunctionInput & { readonly id: number }>();
  const samples: SampleInput[] = [];
  const findOrAddFunction = ({ functionName, url, lineNumber }: CallTree["frame"]): number => {
    const key = `${url}:${lineNumber}:${functionName}`;
    const known = functions.get(key);
    if (known !== undefined) return known.id;
    const id = functions.size + 1;
    const path = url.replace(/^file:\/\//, "");
    // pprof adds up functions of the same name, so anonymous ones are named by their place. `systemName` is left unset, because
    // pprof would remove the text in parentheses from it.
    const name = functionName || `anonymous ${path.replace(/.*\//, "")}:${lineNumber + 1}`;
    const [nameIndex, pathIndex] = [strings.dedup(name), strings.dedup(path)];
    functions.set(key, { id, name: nameIndex, filename: pathIndex, startLine: lineNumber + 1 });
    return id;
  };
  const visit = ({ frame, value, children }: CallTree, callers: readonly number[]): void => {
    const stack = [findOrAddFunction(frame), ...callers];
    if (value > 0) samples.push({ locationId: stack, value: [Math.round(value)] });
    for (const child of children) visit(child, stack);
  };
  for (const root of measured.roots) visit(root, []);
  const type = { type: strings.dedup(measured.type), unit: strings.dedup(measured.unit) };
  const profile = new Profile({
    sampleType: [type],
    periodType: type,
    period: measured.period,
    timeNanos: BigInt(Math.round(Date.now() - measured.durationMs)) * 1_000_000n,
    durationNanos: Math.round(measured.durationMs * 1e6),
    sample: samples,
    // Without these flags, pprof would look for a binary with symbols.
    mapping: [
      { id: 1, filename: strings.dedup("quorate"), hasFunctions: true, hasFilenames: true },
    ],
    function: [...functions.values()],
    // Samples refer to locations. A call tree names only functions, so each function is one location, with the same ID.
    location: Array.from(functions.values(), ({ id, startLine = 0 }) => ({
      id,
      mappingId: 1,
      line: [{ functionId: id, line: startLine }],
    })),
    stringTable: strings,
  });
  return await promisify(gzip)(await profile.encodeAsync());
}
