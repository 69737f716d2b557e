import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { generate } from "../../../../../node/tooling/generate/protobuf/generate.ts";
import { camel, camelFromUpperCase } from "../../../../../node/tooling/generate/protobuf/model.ts";
import { parseProto } from "../../../../../node/tooling/generate/protobuf/parse.ts";
import { buildSchema } from "../../../../../node/tooling/generate/protobuf/schema.ts";

const api = join(import.meta.dirname, "../../../../../src/api");

describe("generate", () => {
  it("src/api/gen is up to date; if not, run `npm run generate`", () => {
    const wanted = generate(join(api, "proto"));
    assert.deepEqual(readdirSync(join(api, "gen")).toSorted(), [...wanted.keys()].toSorted());
    for (const [name, text] of wanted) {
      assert.equal(readFileSync(join(api, "gen", name), "utf8"), text, name);
    }
  });

  it("property names are camelCase in every style that the definitions use", () => {
    const names = ["range_end", "peerURLs", "ID", "TTL", "grantedTTL", "memberID", "dbSizeInUse"];
    assert.deepEqual(names.map(camel), [
      "rangeEnd",
      "peerUrls",
      "id",
      "ttl",
      "grantedTtl",
      "memberId",
      "dbSizeInUse",
    ]);
    assert.equal(camelFromUpperCase("NOT_EQUAL"), "notEqual");
  });
});

describe("parseProto", () => {
  it("reports an error with file and line", () => {
    const source = 'syntax = "proto3";\npackage p;\nmessage M {\n  bool a 1;\n}\n';
    assert.throws(() => parseProto("m.proto", source), /m\.proto: .*line 4/);
  });

  it("rejects what the codecs cannot encode", () => {
    const parse = (body: string): unknown => parseProto("m.proto", `syntax = "proto3"; ${body}`);
    for (const field of [
      "optional bool a = 1;",
      "map<string, bool> a = 1;",
      "repeated bool a = 1 [packed = false];",
    ])
      assert.throws(() => parse(`message M { ${field} }`), /M\.a: .* not supported/, field);
    assert.throws(() => parse("message M { oneof o { repeated bool a = 1; } }"), /illegal/);
    assert.throws(
      () => parse('service S { rpc A(M) returns (M) { option (rets) = "/a"; } }'),
      /unknown option \(rets\)/,
    );
  });

  it("sorts fields by number, including those of oneofs", () => {
    const source =
      'syntax = "proto3"; message M { bool c = 3; oneof o { bool a = 1; } bool b = 2; }';
    const [type] = parseProto("m.proto", source).types;
    assert.ok(type?.kind === "message");
    assert.deepEqual(
      type.fields.map(({ name, oneof }) => [name, oneof]),
      [
        ["a", "o"],
        ["b", null],
        ["c", null],
      ],
    );
  });
});

describe("buildSchema", () => {
  const build = (body: string): unknown =>
    buildSchema([parseProto("m.proto", `syntax = "proto3"; ${body}`)]);

  it("rejects unknown types, duplicate names, and field numbers that are out of range or used twice", () => {
    assert.throws(() => build("message M { bool a = 1; bool b = 1; }"), /duplicate id 1/);
    assert.throws(() => build("message M { bool a = 0; }"), /bad field number/);
    assert.throws(() => build("message M { N a = 1; }"), /unknown type N/);
    assert.throws(() => build("message M { enum N { A = 0; } } message N {}"), /defined twice/);
  });

  it("rejects the option `id` for anything but a 64-bit integer", () => {
    assert.throws(() => build("message M { string a = 1 [(id) = true]; }"), /only a 64-bit/);
  });
});
