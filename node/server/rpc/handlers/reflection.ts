/** gRPC server reflection, v1 and v1alpha: tools such as grpcurl read the protocol definitions from it. etcd has none. */
import { METHODS, ServerReflection } from "../../../../src/api/gen/methods.ts";
import {
  decodeServerReflectionRequest,
  encodeServerReflectionResponse,
  serverReflectionResponse,
} from "../../../../src/api/gen/reflection.ts";
import type {
  ServerReflectionRequest,
  ServerReflectionResponse,
} from "../../../../src/api/gen/reflection.ts";
import type { AnyMethod } from "../../../../src/api/method.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import {
  Status,
  type Router,
  type StreamCall,
  type StreamReceiver,
} from "../../../../src/grpc/service.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import { Descriptors } from "./descriptors.ts";

const V1 = ServerReflection.serverReflectionInfo;
/** The method of v1alpha, for older tools. Its messages are encoded like those of v1. */
export const REFLECTION_V1ALPHA: AnyMethod = {
  ...V1,
  service: "grpc.reflection.v1alpha.ServerReflection",
  path: "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
};

type Answer = ServerReflectionResponse["messageResponse"];

export class Reflection {
  readonly #router: Router;
  /** Built at the first request. */
  #descriptors: Descriptors | null = null;

  constructor(router: Router) {
    this.#router = router;
  }

  open(call: StreamCall): StreamReceiver {
    return {
      onMessage: (message) => {
        try {
          this.#respond(call, decodeServerReflectionRequest(copyBytes(message)));
        } catch (error) {
          failWith(call, error);
        }
      },
      onHalfClose: () => call.end(Status.ok, ""),
      onClose() {},
    };
  }

  #respond(call: StreamCall, request: ServerReflectionRequest): void {
    const messageResponse = this.#answerTo(request.messageRequest);
    if (messageResponse === null) {
      call.end(Status.invalidArgument, "the reflection request is empty");
      return;
    }
    const validHost = request.host;
    const response = { validHost, originalRequest: request, messageResponse };
    call.send(encodeServerReflectionResponse(serverReflectionResponse(response)));
  }

  /** Returns the definitions of only those methods that this listener serves. */
  #servedDescriptors(): Descriptors {
    return (this.#descriptors ??= new Descriptors(
      [...METHODS, REFLECTION_V1ALPHA].filter(({ path }) => this.#router.has(path)),
    ));
  }

  /** Returns null if the request is empty. */
  #answerTo(request: ServerReflectionRequest["messageRequest"]): Answer {
    const descriptors = this.#servedDescriptors();
    switch (request?.kind) {
      case "listServices": {
        const service = descriptors.services.map((name) => ({ name }));
        return { kind: "listServicesResponse", value: { service } };
      }
      case "fileByFilename":
        return filesOrNotFound(descriptors.file(request.value), request.value);
      case "fileContainingSymbol":
        return filesOrNotFound(descriptors.fileOf(request.value), request.value);
      case "allExtensionNumbersOfType":
        if (!descriptors.isMessage(request.value)) return notFound(request.value);
        return {
          kind: "allExtensionNumbersResponse",
          value: { baseTypeName: request.value, extensionNumber: [] },
        };
      case "fileContainingExtension":
        return notFound(
          `extension ${request.value.extensionNumber} of ${request.value.containingType}`,
        );
      default:
        return null;
    }
  }
}

function filesOrNotFound(files: readonly Uint8Array[] | null, name: string): Answer {
  if (files === null) return notFound(name);
  return { kind: "fileDescriptorResponse", value: { fileDescriptorProto: files } };
}

function notFound(name: string): Answer {
  const errorMessage = `not found: ${name}`;
  return { kind: "errorResponse", value: { errorCode: Status.notFound, errorMessage } };
}
