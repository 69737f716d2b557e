/** Takes the place of `node/replica/peer/grpc-js.ts`, which loads the library when a member needs it. */
import * as library from "./grpc-library.ts";

export function grpcJs(): object {
  return library;
}
