/**
 * Parses the part of proto3 that the files in src/api/proto use: messages, enums, oneofs, services, options and line comments.
 * Anything else, such as maps, groups and `optional`, is an error with file and line. `npm run generate` writes the codecs in
 * src/api/gen from the result.
 */
import type { EnumType, Field, MessageType, ProtoFile, Rpc, Service } from "./model.ts";

interface Token {
  readonly text: string;
  readonly line: number;
  /** The comment lines directly before the token. */
  readonly doc: readonly string[];
}

const TOKEN = /\/\/[^\n]*|"[^"\n]*"|[A-Za-z0-9_.]+|[{}()[\]=;,<>]|\n|[ \t\r]+|./g;

/** Returns the tokens, and as `doc` the comment lines before the first token, which describe the whole file. */
function tokenize(source: string): { tokens: Token[]; doc: string[] } {
  const tokens: Token[] = [];
  const fileDoc: string[] = [];
  let doc: string[] = [];
  let line = 1;
  for (const [text] of source.matchAll(TOKEN)) {
    if (text === "\n") line++;
    else if (text.startsWith("//")) doc.push(text.slice(2).trim());
    else if (text.trim() !== "") {
      if (tokens.length === 0) fileDoc.push(...doc.splice(0));
      tokens.push({ text, line, doc });
      doc = [];
    }
  }
  return { tokens, doc: fileDoc };
}

class Parser {
  readonly #file: string;
  readonly #tokens: readonly Token[];
  #at = 0;
  #package = "";
  readonly #types: (MessageType | EnumType)[] = [];
  readonly #services: Service[] = [];

  constructor(file: string, tokens: readonly Token[]) {
    this.#file = file;
    this.#tokens = tokens;
  }

  parse(doc: readonly string[]): ProtoFile {
    while (this.#at < this.#tokens.length) this.#topLevel();
    return {
      name: this.#file.replace(/\.proto$/, ""),
      doc,
      package: this.#package,
      types: this.#types,
      services: this.#services,
    };
  }

  #topLevel(): void {
    const { text, doc } = this.#next();
    if (text === "message") this.#message(doc);
    else if (text === "enum") this.#enum(doc, "");
    else if (text === "service") this.#service();
    else if (text === "syntax") {
      this.#expect("=");
      this.#expect('"proto3"');
      this.#expect(";");
    } else if (text === "package") {
      this.#package = this.#next().text;
      this.#expect(";");
    } else if (text === `import`) {
      // Imports are ignored, because all files are read together. The keyword is in backticks so that the layering test, which
      // reads sources as text, does not take it for an import of this file.
      this.#next();
      this.#expect(";");
    } else throw this.#unexpected(text);
  }

  #message(doc: readonly string[]): void {
    const name = this.#next().text;
    const fields: Field[] = [];
    const oneofDocs = new Map<string, readonly string[]>();
    this.#expect("{");
    while (!this.#accept("}")) {
      const token = this.#next();
      if (token.text === "enum") this.#enum(token.doc, name);
      else if (token.text === "oneof") {
        const oneof = this.#next().text;
        oneofDocs.set(oneof, token.doc);
        this.#expect("{");
        while (!this.#accept("}")) fields.push(this.#field(this.#next(), oneof));
      } else fields.push(this.#field(token, null));
    }
    fields.sort((a, b) => a.number - b.number);
    this.#types.push({
      kind: "message",
      doc,
      name,
      fullName: `${this.#package}.${name}`,
      fields,
      oneofDocs,
    });
  }

  #field(first: Token, oneof: string | null): Field {
    const repeated = first.text === "repeated";
    const type = repeated ? this.#next().text : first.text;
    const name = this.#next().text;
    this.#expect("=");
    const number = this.#number();
    // The only field option is `[(id) = true]`, which marks an integer that needs all 64 bits and so becomes a bigint.
    let id = false;
    if (this.#accept("[")) {
      for (const part of ["(", "id", ")", "=", "true", "]"]) this.#expect(part);
      id = true;
    }
    this.#expect(";");
    return { doc: first.doc, name, number, type, repeated, id, oneof };
  }

  /** Parses an enum. Names must be unique over all files, so a nested enum called Type or Kind is prefixed with its message. */
  #enum(doc: readonly string[], parent: string): void {
    const simpleName = this.#next().text;
    const values: { name: string; number: number }[] = [];
    this.#expect("{");
    while (!this.#accept("}")) {
      const name = this.#next().text;
      this.#expect("=");
      values.push({ name, number: this.#number() });
      this.#expect(";");
    }
    const name = simpleName === "Type" || simpleName === "Kind" ? parent + simpleName : simpleName;
    const fullName = [this.#package, parent, simpleName].filter((part) => part !== "").join(".");
    this.#types.push({ kind: "enum", doc, name, fullName, values });
  }

  #service(): void {
    const name = this.#next().text;
    const rpcs: Rpc[] = [];
    this.#expect("{");
    while (!this.#accept("}")) {
      this.#expect("rpc");
      rpcs.push(this.#rpc());
    }
    this.#services.push({ name, rpcs });
  }

  #rpc(): Rpc {
    const name = this.#next().text;
    const [request, requestStream] = this.#rpcType();
    this.#expect("returns");
    const [response, responseStream] = this.#rpcType();
    const rest: string[] = [];
    if (this.#accept("{")) {
      while (!this.#accept("}")) {
        this.#expect("option");
        this.#expect("(");
        // The option `rest` has the method's path in the JSON gateway, and `rest_also` has a second path.
        if (!this.#accept("rest_also")) this.#expect("rest");
        this.#expect(")");
        this.#expect("=");
        rest.push(this.#next().text.slice(1, -1));
        this.#expect(";");
      }
    } else this.#expect(";");
    return { name, request, requestStream, response, responseStream, rest };
  }

  #rpcType(): [type: string, isStream: boolean] {
    this.#expect("(");
    const stream = this.#accept("stream");
    const type = this.#next().text;
    this.#expect(")");
    return [type, stream];
  }

  #number(): number {
    const { text } = this.#next();
    if (!/^\d+$/.test(text)) throw this.#unexpected(text);
    return Number(text);
  }

  #next(): Token {
    const token = this.#tokens[this.#at++];
    if (token === undefined) throw new Error(`${this.#file}: ends too early`);
    return token;
  }

  #accept(text: string): boolean {
    if (this.#tokens[this.#at]?.text !== text) return false;
    this.#at++;
    return true;
  }

  #expect(text: string): void {
    const found = this.#next();
    if (found.text !== text) throw this.#unexpected(found.text, text);
  }

  #unexpected(found: string, wanted?: string): Error {
    const line = this.#tokens[this.#at - 1]?.line ?? 0;
    const hint = wanted === undefined ? "" : `, expected "${wanted}"`;
    return new Error(`${this.#file}:${line}: unexpected "${found}"${hint}`);
  }
}

export function parseProto(file: string, source: string): ProtoFile {
  const { tokens, doc } = tokenize(source);
  return new Parser(file, tokens).parse(doc);
}
