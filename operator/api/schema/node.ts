/**
 * Declares the types and builders in which the schemas of the custom resources are written. A schema is a tree with one `Node`
 * for each field. The TypeScript types, the CRDs, and the reference page are generated from the schemas.
 */
import type { Resource } from "../../kube/api.ts";

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;

export interface JsonObject {
  readonly [name: string]: Json;
}

/** A CEL rule that the API server checks. `self` is the value of its node, `oldSelf` the previous value. */
export interface Rule {
  readonly rule: string;
  /** The error that the user sees. It must name the field and say what to do. */
  readonly message: string;
  /** The field that the error is reported for, relative to the node, such as `.replicas`. */
  readonly fieldPath?: string;
}

/** Properties of all nodes. */
export interface Common {
  /** The description, which `kubectl explain` shows. */
  readonly doc: string;
  /** The stored default: the API server writes it into the object if the field is absent. */
  readonly value?: Json;
  /**
   * The implied default: the operator uses it if the field is absent, but it is never stored. The description must state it. Use
   * it instead of `value` in two cases:
   * - The field excludes another field. A stored default would conflict with the user's later choice of that other field.
   * - The operator may choose another value. It could not tell a stored default from the user's choice.
   */
  readonly implied?: Json;
  /** The user must set the field. A field that has neither `required` nor `value` can be absent. */
  readonly required?: true;
  readonly rules?: readonly Rule[];
}

/** The required format of a string. */
export interface Pattern {
  /** A regular expression (RE2) for the whole string. */
  readonly regex: string;
  /** The error that the user sees if the string does not match. */
  readonly says: string;
}

export interface StringNode extends Common {
  readonly kind: "string";
  readonly enum?: readonly string[];
  readonly pattern?: Pattern;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly format?: "date-time";
}

export interface IntegerNode extends Common {
  readonly kind: "integer";
  readonly minimum?: number;
  readonly maximum?: number;
  readonly format: "int32" | "int64";
}

export interface BooleanNode extends Common {
  readonly kind: "boolean";
  readonly enum?: readonly boolean[];
}

/** A Kubernetes quantity: a number or a string. */
export interface QuantityNode extends Common {
  readonly kind: "quantity";
  /**
   * The smallest value that is accepted if the quantity is written as an integer. If it is written as a string, the API server
   * checks only its format, so the operator must check the value.
   *
   * For a quantity inside a list, use `minimum` instead of a CEL rule. Kubernetes before 1.34 ignores `maxLength` when it
   * estimates the cost of such a rule, and then rejects the whole CRD as too expensive.
   */
  readonly minimum?: number;
}

export interface ListNode extends Common {
  readonly kind: "list";
  readonly item: Node;
  readonly minItems?: number;
  readonly maxItems: number;
  /** The fields that identify an item. Use `[]` for a set of scalars, and omit `keys` for an ordered list. */
  readonly keys?: readonly string[];
}

export interface MapNode extends Common {
  readonly kind: "map";
  readonly item: Node;
  readonly maxProperties: number;
}

export interface ObjectNode extends Common {
  readonly kind: "object";
  /** Name of the TypeScript interface. */
  readonly name: string;
  /** Server-side apply replaces the object as a whole instead of merging fields of different managers. */
  readonly atomic?: true;
  readonly fields: Readonly<Record<string, Node>>;
}

/** A Kubernetes object that is passed on without a schema. */
export interface OpaqueNode extends Common {
  readonly kind: "opaque";
}

export type Node =
  | StringNode
  | IntegerNode
  | BooleanNode
  | QuantityNode
  | ListNode
  | MapNode
  | ObjectNode
  | OpaqueNode;

export interface PrinterColumn {
  readonly name: string;
  readonly type: "string" | "integer" | "boolean" | "date";
  readonly jsonPath: string;
  readonly description: string;
  /** If set, kubectl shows the column only with `-o wide`. */
  readonly priority?: 1;
}

export interface ResourceSchema {
  readonly resource: Resource;
  readonly singular: string;
  readonly shortNames: readonly string[];
  readonly doc: string;
  readonly spec: ObjectNode;
  readonly status: ObjectNode;
  /** Rules about the whole object, such as its name. */
  readonly rules: readonly Rule[];
  readonly columns: readonly PrinterColumn[];
  /** Paths of fields that field selectors can use. */
  readonly selectable?: readonly string[];
  readonly scale?: {
    readonly specReplicasPath: string;
    readonly statusReplicasPath: string;
    readonly labelSelectorPath: string;
  };
}

type Options<T extends Node> = Partial<Omit<T, "kind" | "doc">>;

/** Adds the stored default to a description, because `kubectl explain` does not show the `default` of a schema. */
export function withDefault(doc: string, { value }: Pick<Common, "value">): string {
  return value === undefined ? doc : `${doc} Defaults to ${JSON.stringify(value)}.`;
}

export function string(doc: string, options: Options<StringNode> = {}): StringNode {
  return { kind: "string", doc: withDefault(doc, options), ...options };
}

/** A string with a fixed set of values. */
export function choice(
  doc: string,
  values: readonly string[],
  options: Options<StringNode> = {},
): StringNode {
  return { kind: "string", doc: withDefault(doc, options), enum: values, ...options };
}

export function int32(doc: string, options: Options<IntegerNode> = {}): IntegerNode {
  return { kind: "integer", doc: withDefault(doc, options), format: "int32", ...options };
}

export function int64(doc: string, options: Options<IntegerNode> = {}): IntegerNode {
  return { kind: "integer", doc: withDefault(doc, options), format: "int64", ...options };
}

export function boolean(doc: string, options: Options<BooleanNode> = {}): BooleanNode {
  return { kind: "boolean", doc: withDefault(doc, options), ...options };
}

export function quantity(doc: string, options: Options<QuantityNode> = {}): QuantityNode {
  return { kind: "quantity", doc: withDefault(doc, options), ...options };
}

/** A time in the format of RFC 3339. */
export function time(doc: string, options: Options<StringNode> = {}): StringNode {
  return { kind: "string", doc, format: "date-time", ...options };
}

export function list(
  doc: string,
  item: Node,
  options: Options<ListNode> & { readonly maxItems: number },
): ListNode {
  return { kind: "list", doc, item, ...options };
}

export function map(
  doc: string,
  item: Node,
  options: Options<MapNode> & { readonly maxProperties: number },
): MapNode {
  return { kind: "map", doc, item, ...options };
}

export function object(
  name: string,
  doc: string,
  fields: Readonly<Record<string, Node>>,
  options: Omit<Options<ObjectNode>, "name" | "fields"> = {},
): ObjectNode {
  return { kind: "object", name, doc, fields, ...options };
}

export function opaque(doc: string, options: Options<OpaqueNode> = {}): OpaqueNode {
  return { kind: "opaque", doc, ...options };
}
