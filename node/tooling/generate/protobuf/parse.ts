/**
 * Converts a `.proto` file, which protobufjs parses, to the model of the generator. What the codecs cannot encode, such as maps
 * and `optional`, is an error.
 */
import protobuf from "protobufjs";
import type { EnumType, Field, MessageType, ProtoFile, Rpc } from "./model.ts";

const OPTIONS = { keepCase: true, alternateCommentMode: true };

export function parseProto(file: string, source: string): ProtoFile {
  try {
    const { root, package: name = "" } = protobuf.parse(source, OPTIONS);
    const declared = (name === "" ? root : root.define(name)).nestedArray;
    // The comment at the top describes the whole file. protobufjs keeps only those of declarations.
    const head = /^(?:\/\/.*\n)*/.exec(source)?.[0].match(/(?<=^\/\/).*/gm) ?? [];
    return {
      name: file.replace(/\.proto$/, ""),
      doc: head.map((line) => line.trim()),
      package: name,
      types: declared.flatMap(typesOf),
      services: declared
        .filter((each) => each instanceof protobuf.Service)
        .map((service) => ({ name: service.name, rpcs: service.methodsArray.map(rpcOf) })),
    };
  } catch (cause) {
    throw new Error(`${file}: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the type and those in it. Names are unique over all files, so an enum called Type or Kind gets a prefix. */
function typesOf(type: protobuf.ReflectionObject): (MessageType | EnumType)[] {
  const common = { doc: docOf(type), name: type.name, fullName: type.fullName.slice(1) };
  if (type instanceof protobuf.Enum) {
    const prefix = ["Type", "Kind"].includes(type.name) ? (type.parent?.name ?? "") : "";
    const values = Object.entries(type.values).map(([name, number]) => ({ name, number }));
    return [{ ...common, kind: "enum", name: prefix + type.name, values }];
  }
  if (!(type instanceof protobuf.Type)) return [];
  const fields = type.fieldsArray.map(fieldOf).toSorted((a, b) => a.number - b.number);
  const oneofDocs = new Map(type.oneofsArray.map((oneof) => [oneof.name, docOf(oneof)]));
  return [...type.nestedArray.flatMap(typesOf), { ...common, kind: "message", fields, oneofDocs }];
}

function fieldOf(field: protobuf.Field): Field {
  const { name, id: number, type, repeated } = field;
  const { "(id)": id, ...others } = field.options ?? {};
  // protobufjs reports `optional` as an option.
  if (field.map || Object.keys(others).length > 0)
    throw new Error(`${field.fullName}: maps, optional, and options except (id) are not supported`);
  const oneof = field.partOf?.name ?? null;
  return { doc: docOf(field), name, number, type, repeated, id: id === true, oneof };
}

function rpcOf(method: protobuf.Method): Rpc {
  // The option `rest` has the method's path in the JSON gateway, and `rest_also` has a second path.
  const options = Object.entries(method.options ?? {});
  for (const [option] of options)
    if (option !== "(rest)" && option !== "(rest_also)")
      throw new Error(`${method.fullName}: unknown option ${option}`);
  return {
    name: method.name,
    request: method.requestType,
    requestStream: method.requestStream === true,
    response: method.responseType,
    responseStream: method.responseStream === true,
    rest: options.map(([, path]) => String(path)),
  };
}

function docOf({ comment }: protobuf.ReflectionObject): readonly string[] {
  return comment?.split("\n") ?? [];
}
