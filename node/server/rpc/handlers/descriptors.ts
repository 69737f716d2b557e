/**
 * Builds the protobuf descriptors that gRPC server reflection sends to clients, one file for each package. The `collect`
 * functions find all messages and enums that the methods use, and sort them into packages. The `describe` functions then convert
 * them.
 *
 * The definitions come from the generated registry, in which a type has a short key, such as `PermissionType` for the full name
 * `authpb.Permission.Type`. By that key, `MESSAGES` has the messages, `ENUMS` the values of enums, and `ENUM_NAMES` their full
 * names. Methods and fields refer to types by key, and descriptors by full name.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import {
  descriptorProto,
  encodeFileDescriptorProto,
  fieldDescriptorProto,
  fileDescriptorProto,
  methodDescriptorProto,
} from "../../../../src/api/gen/descriptor.ts";
import type {
  DescriptorProto,
  EnumDescriptorProto,
  FieldDescriptorProto,
  ServiceDescriptorProto,
} from "../../../../src/api/gen/descriptor.ts";
import { ENUM_NAMES, ENUMS, MESSAGES } from "../../../../src/api/gen/registry.ts";
import type { AnyMessage, AnyMethod, FieldSpec } from "../../../../src/api/method.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";

/** Numbers of FieldDescriptorProto.Type (google/protobuf/descriptor.proto). */
const TYPES: Readonly<Record<FieldSpec["type"], number>> = {
  int64: 3,
  uint64: 4,
  int32: 5,
  bool: 8,
  string: 9,
  message: 11,
  bytes: 12,
  uint32: 13,
  enum: 14,
};
const LABEL_OPTIONAL = 1;
const LABEL_REPEATED = 3;

interface Package {
  readonly name: string;
  /** By full name. */
  readonly messages: Map<string, AnyMessage>;
  /** The keys of enums in `ENUMS`, by the full name of the message or package that contains them. */
  readonly enums: Map<string, Set<string>>;
  /** The methods of each service, by its full name. */
  readonly services: Map<string, AnyMethod[]>;
  /** The names of the other packages whose types this one uses. */
  readonly dependencies: Set<string>;
}

export class Descriptors {
  /** Full names, sorted. */
  readonly services: readonly string[];
  readonly #files = new Map<string, Uint8Array>();
  readonly #dependencies = new Map<string, readonly string[]>();
  /** File names by the full name of a message, enum, service or method. */
  readonly #symbols = new Map<string, string>();
  readonly #messages = new Set<string>();

  constructor(methods: readonly AnyMethod[]) {
    const packages = new Map<string, Package>();
    for (const method of methods) collectMethod(packages, method);
    for (const each of packages.values()) this.#addFile(each);
    this.services = [...new Set(methods.map(({ service }) => service))].toSorted();
  }

  /** The file, followed by all its dependencies. Null if there is no file with this name. */
  file(name: string): readonly Uint8Array[] | null {
    if (!this.#files.has(name)) return null;
    const names = new Set([name]);
    // The loop also visits names that it adds.
    for (const each of names) {
      for (const dependency of this.#dependencies.get(each) ?? []) names.add(dependency);
    }
    return [...names].map((each) => assertDefined(this.#files.get(each), "a file that was added"));
  }

  /** Like `file`, for the file that defines the symbol. */
  fileOf(symbol: string): readonly Uint8Array[] | null {
    const name = this.#symbols.get(symbol);
    return name === undefined ? null : this.file(name);
  }

  isMessage(name: string): boolean {
    return this.#messages.has(name);
  }

  #addFile(protoPackage: Package): void {
    const file = fileName(protoPackage.name);
    const dependency = [...protoPackage.dependencies].map(fileName);
    const topLevelEnums = protoPackage.enums.get(protoPackage.name) ?? new Set();
    const messages = [...protoPackage.messages.values()];
    const descriptor = fileDescriptorProto({
      name: file,
      package: protoPackage.name,
      dependency,
      messageType: messages.map((message) => describeMessage(protoPackage, message)),
      enumType: [...topLevelEnums].map(describeEnum),
      service: [...protoPackage.services].map(([name, methods]) => describeService(name, methods)),
      syntax: "proto3",
    });
    this.#files.set(file, copyBytes(encodeFileDescriptorProto(descriptor)));
    this.#dependencies.set(file, dependency);
    for (const { fullName } of messages) {
      this.#messages.add(fullName);
      this.#symbols.set(fullName, file);
    }
    for (const enumKeys of protoPackage.enums.values()) {
      for (const enumKey of enumKeys) this.#symbols.set(ENUM_NAMES[enumKey] ?? "", file);
    }
    for (const [name, methods] of protoPackage.services) {
      this.#symbols.set(name, file);
      for (const method of methods) this.#symbols.set(`${name}.${method.name}`, file);
    }
  }
}

function fileName(packageName: string): string {
  return `${packageName}.proto`;
}

/** `a.b.C` -> `a.b`. */
function parentName(fullName: string): string {
  return fullName.slice(0, fullName.lastIndexOf("."));
}

/** `a.b.C` -> `C`. */
function simpleName(fullName: string): string {
  return fullName.slice(fullName.lastIndexOf(".") + 1);
}

function getOrAddPackage(packages: Map<string, Package>, name: string): Package {
  const found = packages.get(name) ?? {
    name,
    messages: new Map(),
    enums: new Map(),
    services: new Map(),
    dependencies: new Set(),
  };
  packages.set(name, found);
  return found;
}

function collectMethod(packages: Map<string, Package>, method: AnyMethod): void {
  const packageName = parentName(method.service);
  const { services, dependencies } = getOrAddPackage(packages, packageName);
  services.set(method.service, [...(services.get(method.service) ?? []), method]);
  for (const typeKey of [method.requestType, method.responseType]) {
    const message = assertDefined(MESSAGES[typeKey], "a message");
    const messagePackage = parentName(message.fullName);
    if (messagePackage !== packageName) dependencies.add(messagePackage);
    collectMessage(packages, message);
  }
}

/** Adds the message to its package, and the types of its fields to theirs. */
function collectMessage(packages: Map<string, Package>, message: AnyMessage): void {
  const packageName = parentName(message.fullName);
  const { messages, dependencies } = getOrAddPackage(packages, packageName);
  if (messages.has(message.fullName)) return;
  messages.set(message.fullName, message);
  for (const field of message.fields) {
    const typeKey = field.typeName ?? "";
    if (field.type === "message") {
      const fieldMessage = assertDefined(MESSAGES[typeKey], "a message");
      const messagePackage = parentName(fieldMessage.fullName);
      if (messagePackage !== packageName) dependencies.add(messagePackage);
      collectMessage(packages, fieldMessage);
    } else if (field.type === "enum") {
      const parent = parentName(assertDefined(ENUM_NAMES[typeKey], "an enum"));
      // The parent of an enum is either a message, such as `authpb.Permission`, or a package.
      const isInMessage = MESSAGES[simpleName(parent)]?.fullName === parent;
      const enumPackage = isInMessage ? parentName(parent) : parent;
      if (enumPackage !== packageName) dependencies.add(enumPackage);
      const { enums } = getOrAddPackage(packages, enumPackage);
      enums.set(parent, (enums.get(parent) ?? new Set()).add(typeKey));
    }
  }
}

function describeMessage(protoPackage: Package, message: AnyMessage): DescriptorProto {
  const oneofs = [
    ...new Set(message.fields.flatMap(({ oneof }) => (oneof === null ? [] : [oneof]))),
  ];
  return descriptorProto({
    name: simpleName(message.fullName),
    field: message.fields.map((field) => describeField(field, oneofs)),
    enumType: [...(protoPackage.enums.get(message.fullName) ?? [])].map(describeEnum),
    oneofDecl: oneofs.map((name) => ({ name })),
  });
}

function describeField(field: FieldSpec, oneofs: readonly string[]): FieldDescriptorProto {
  const typeKey = field.typeName ?? "";
  // Undefined for a scalar field.
  const fullTypeName = field.type === "message" ? MESSAGES[typeKey]?.fullName : ENUM_NAMES[typeKey];
  return fieldDescriptorProto({
    name: field.name,
    number: field.number,
    label: field.repeated ? LABEL_REPEATED : LABEL_OPTIONAL,
    type: TYPES[field.type],
    typeName: fullTypeName === undefined ? "" : `.${fullTypeName}`,
    oneof: field.oneof === null ? null : { kind: "oneofIndex", value: oneofs.indexOf(field.oneof) },
  });
}

function describeEnum(enumKey: string): EnumDescriptorProto {
  return {
    name: simpleName(assertDefined(ENUM_NAMES[enumKey], "an enum")),
    value: Object.entries(assertDefined(ENUMS[enumKey], "an enum")).map(([name, number]) => ({
      name,
      value: { kind: "number" as const, value: number },
    })),
  };
}

function describeService(name: string, methods: readonly AnyMethod[]): ServiceDescriptorProto {
  return {
    name: simpleName(name),
    method: methods.map(({ name: method, kind, requestType, responseType }) =>
      methodDescriptorProto({
        name: method,
        inputType: `.${MESSAGES[requestType]?.fullName ?? ""}`,
        outputType: `.${MESSAGES[responseType]?.fullName ?? ""}`,
        clientStreaming: kind === "bidiStream",
        serverStreaming: kind !== "unary",
      }),
    ),
  };
}
