/** Loads @grpc/grpc-js on demand, because only calls to other members need it. A cluster of one member saves six megabytes. */
import { createRequire } from "node:module";
import type * as GrpcJs from "@grpc/grpc-js";

let loaded: typeof GrpcJs | null = null;

/** The first call blocks the event loop for tens of milliseconds, so make it before requests depend on it. */
export function grpcJs(): typeof GrpcJs {
  loaded ??= createRequire(import.meta.url)("@grpc/grpc-js") as typeof GrpcJs;
  return loaded;
}
