/**
 * `node node/tooling/generate/kubernetes-types.ts` generates the table with which Quorate decodes the protobuf that Kubernetes
 * stores. It reads the Go module k8s.io/api, whose struct tags have both the protobuf number and the JSON name of a field.
 * Neither generated.proto nor OpenAPI has both. Needs Go.
 *
 * The table has a row for each message, which lists its fields as `NUMBER NAME TYPE`. A `?` after NAME means that JSON omits a
 * zero value. `[]` before a type is a list, `{}` is a map, and a leading dot stands for the message's own API version. For
 * example, these two Go fields of `apps/v1.DeploymentStrategy` become `1 type? string,2 rollingUpdate .RollingUpdateDeployment`:
 *
 * ```
 * Type          DeploymentStrategyType   `json:"type,omitempty" protobuf:"bytes,1,..."`
 * RollingUpdate *RollingUpdateDeployment `json:"rollingUpdate,omitempty" protobuf:"bytes,2,..."`
 * ```
 */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { LEAF_TYPES } from "../../../src/reports/kubernetes/protobuf.ts";

/** Kubernetes 1.37.3. */
const VERSION = "v0.37.3";
export const TABLE_FILE: string = fileURLToPath(
  new URL("../../../src/reports/gen/kubernetes-types.ts", import.meta.url),
);
const SCALARS = ["string", "bool", "int32", "int64", "float64"];
/** Matches a pointer, slice, or map type. Captures the `*`, `[]`, or `map[KEY]`, and the inner type. */
const WRAPPED_TYPE = /^(\*|\[\]|map\[[\w.]+\])(.*)$/;
/** Matches a struct's field that has a protobuf tag. Captures its type, all its tags, and its protobuf number. */
const FIELD_LINE = /^\t(?:\w+ +)?([^\s/]+) +`(.*protobuf:"\w+,(\d+).*)`/gm;
/** Matches the import of a Kubernetes package. Captures its alias, if any, its path, and the last word of the path. */
const IMPORT_LINE = /^(?:\t|import )(?:(\w+) )?"(k8s\.io\/\S*?(\w+))"$/gm;
/** Matches the declaration of a type. Captures its name and its body. */
const TYPE_DECLARATION = /^type (\w+) (?:= )?(struct \{\n(?:.*\n)*?\}|\S+)/gm;

interface GoType {
  /** What follows the name: a struct with its fields, or another type. */
  readonly body: string;
  /** The path of its package, such as `k8s.io/api/core/v1`. */
  readonly packagePath: string;
  /** The packages that its file imports, by their names there. */
  readonly imports: ReadonlyMap<string, string>;
}

/** Downloads a module of Kubernetes unless Go has it already. */
export function moduleFolder(module: string): string {
  const args = ["mod", "download", "-json", `${module}@${VERSION}`];
  const answer = execFileSync("go", args, { cwd: tmpdir(), encoding: "utf8" });
  return (JSON.parse(answer) as { readonly Dir: string }).Dir;
}

/** Collects the rows of the table, and reads each Go package when a type from it is first needed. */
class Table {
  /** The rows by the ID of their message, such as `apps/v1.Deployment`. */
  readonly messages = new Map<string, string>();
  readonly #packages = new Map<string, ReadonlyMap<string, GoType>>();
  readonly #folders = new Map<string, string>();

  /** Returns the folder with the sources of a module or package, such as `k8s.io/api/core/v1`. */
  folderOf(path: string): string {
    const module = path.split("/").slice(0, 2).join("/");
    const folder = this.#folders.getOrInsertComputed(module, () => moduleFolder(module));
    return folder + path.slice(module.length);
  }

  typesOf(packagePath: string): ReadonlyMap<string, GoType> {
    const types =
      this.#packages.get(packagePath) ?? readPackage(packagePath, this.folderOf(packagePath));
    this.#packages.set(packagePath, types);
    return types;
  }

  /**
   * Returns the table's notation for a Go type, and adds the messages that the type needs to the table. `written` is the type as
   * it appears in the source, and `scope` has the package and the imports of the file where it appears.
   */
  add(written: string, scope: Omit<GoType, "body">): string {
    if (written === "[]byte") return "bytes";
    if (SCALARS.includes(written)) return written;
    const [, wrapper, inner = ""] = WRAPPED_TYPE.exec(written) ?? [];
    if (wrapper === "*") return this.add(inner, scope);
    if (wrapper === "[]") return `[]${this.add(inner, scope)}`;
    // Any other wrapper is a map. Protobuf has no maps of lists, so Kubernetes wraps a list of strings in a message, which the
    // decoder knows as `Strings`.
    if (wrapper !== undefined) return `{}${this.add(inner, scope).replace("[]string", "Strings")}`;
    return this.#addNamedType(written, scope);
  }

  /** Like `add`, for a type that is written as `Name` or `alias.Name`. */
  #addNamedType(written: string, scope: Omit<GoType, "body">): string {
    const [name = "", alias] = written.split(".").toReversed();
    const packagePath =
      alias === undefined ? scope.packagePath : (scope.imports.get(alias) ?? alias);
    // Leaf types, such as Time, have a special JSON form. The decoder knows them, so they need no row.
    if (packagePath.startsWith("k8s.io/apimachinery/") && LEAF_TYPES.includes(name)) return name;
    const type = this.typesOf(packagePath).get(name);
    if (type === undefined)
      throw new Error(`${scope.packagePath} uses the unknown type ${written}`);
    // A type such as `type Protocol string` is stored like its underlying type.
    if (!type.body.startsWith("struct")) return this.add(type.body, type);
    const id = `${groupVersionOf(this.folderOf(packagePath), packagePath)}.${name}`;
    if (!this.messages.has(id)) {
      // Reserve the entry first, because a type may contain itself.
      this.messages.set(id, "");
      const ownVersionPrefix = id.slice(0, -name.length);
      this.messages.set(id, this.#fieldsOf(type).replaceAll(ownVersionPrefix, "."));
    }
    return id;
  }

  /** Returns a struct's row, which lists the fields that have a protobuf tag. */
  #fieldsOf(type: GoType): string {
    const lines = type.body.matchAll(FIELD_LINE);
    const fields = [...lines].map(([, written = "", tags = "", number]) => {
      const [name, ...options] = (/json:"(.*?)"/.exec(tags)?.[1] ?? "").split(",");
      const notation = this.add(written, type);
      // On a pointer, `omitempty` omits only nil, so a zero value that was set stays in the JSON.
      const isScalarValue = !written.startsWith("*") && [...SCALARS, "bytes"].includes(notation);
      const omitsZero = isScalarValue && options.includes("omitempty");
      return `${number} ${name}${omitsZero ? "?" : ""} ${notation}`;
    });
    return fields.join(",");
  }
}

/** Returns the types that a Go package declares, by name. Skips generated files and tests. */
function readPackage(packagePath: string, folder: string): ReadonlyMap<string, GoType> {
  const types = new Map<string, GoType>();
  for (const file of readdirSync(folder)) {
    if (!file.endsWith(".go") || /generated|_test/.test(file)) continue;
    const text = readFileSync(join(folder, file), "utf8");
    const imported = [...text.matchAll(IMPORT_LINE)];
    const imports = new Map(
      imported.map(([, alias, path = "", last = ""]) => [alias ?? last, path]),
    );
    const declared = text.matchAll(TYPE_DECLARATION);
    for (const [, name = "", body = ""] of declared)
      types.set(name, { body, packagePath, imports });
  }
  return types;
}

/** Returns a package's group and version, such as `apps/v1` or `core/v1`. Returns `meta` for a package outside k8s.io/api. */
function groupVersionOf(folder: string, packagePath: string): string {
  if (!packagePath.startsWith("k8s.io/api/")) return "meta";
  const register = readFileSync(join(folder, "register.go"), "utf8");
  const group = /GroupName = "(.*)"/.exec(register)?.[1];
  if (group === undefined) throw new Error(`${packagePath} names no group`);
  return `${group === "" ? "core" : group}/${packagePath.split("/").at(-1)}`;
}

/** Returns the source of the table. It has every object type of k8s.io/api that has a protobuf form, and the types in those. */
export function tableText(): string {
  const table = new Table();
  const root = table.folderOf("k8s.io/api");
  for (const file of globSync("*/v*/register.go", { cwd: root }).toSorted()) {
    const packagePath = `k8s.io/api/${dirname(file)}`;
    if (!existsSync(join(root, dirname(file), "generated.proto"))) continue;
    for (const [name, type] of table.typesOf(packagePath)) {
      const isObject = /\.TypeMeta +`/.test(type.body) && /\.ObjectMeta +`/.test(type.body);
      if (isObject) table.add(name, type);
    }
  }
  const rows = [...table.messages].map(([id, fields]) => `  "${id}": "${fields}",\n`).toSorted();
  return `// Written by \`node node/tooling/generate/kubernetes-types.ts\`. Do not edit. ../kubernetes/protobuf.ts explains the notation.
// Derived from k8s.io/api and k8s.io/apimachinery ${VERSION}: Copyright The Kubernetes Authors, Apache License 2.0.
export const RELEASE: string = "${VERSION.replace(/^v0(\.\d+).*/, "1$1")}";

export const MESSAGES: Readonly<Record<string, string>> = {
${rows.join("")}};
`;
}

if (import.meta.main) writeFileSync(TABLE_FILE, tableText());
