import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "node:test";
import { rangeResponse } from "../../../../src/api/gen/kv.ts";
import { keyValue } from "../../../../src/api/gen/mvcc.ts";
import { MESSAGES } from "../../../../src/api/gen/registry.ts";
import { decodeJson } from "../../../../node/server/http/gateway/json-decode.ts";
import { encodeJson, encodeJsonParts } from "../../../../node/server/http/gateway/json-encode.ts";
import { JsonSplitter } from "../../../../node/server/http/gateway/json-splitter.ts";
import { checkJson } from "../../../../node/server/http/gateway/json-syntax.ts";
import { messageSpec, plain, records, type Fields } from "../api/oracle.ts";
import { runs } from "../../../support/runs.ts";

function toText(name: string, record: Fields, escapeHtml = false): string {
  const spec = messageSpec(name);
  return encodeJson(spec, spec.encode(record).slice(), escapeHtml);
}

describe("the gateway's JSON", () => {
  for (const name of Object.keys(MESSAGES)) {
    it(`decodes each ${name} that it has encoded`, async () => {
      await fc.assert(
        fc.property(records(name, 2), fc.boolean(), (record, escapeHtml) => {
          const text = toText(name, record, escapeHtml);
          assert.doesNotThrow(() => JSON.parse(text));
          assert.equal(checkJson(text), text.length);
          const back = decodeJson(messageSpec(name), text) as Fields;
          const leftOut = name === "HashKVResponse" ? { witness: false, copyId: 0n } : {};
          assert.deepEqual(plain(name, back), plain(name, { ...record, ...leftOut }));
        }),
        { numRuns: runs(30) },
      );
    });
  }

  it("is the same for a reply in parts whose memory is freed after their turn", async () => {
    const spec = messageSpec("RangeResponse");
    const values = fc.array(fc.uint8Array(), { minLength: 2 });
    await fc.assert(
      fc.asyncProperty(values, async (all) => {
        const parts = all.map((value) =>
          Uint8Array.from(spec.encode(rangeResponse({ kvs: [keyValue({ value })] }))),
        );
        const whole = Buffer.concat(parts);
        async function* take() {
          for (const part of parts) {
            yield part;
            part.buffer.transfer(0);
          }
        }
        const texts = await Array.fromAsync(encodeJsonParts(spec, whole.length, take(), false));
        assert.equal(texts.join(""), encodeJson(spec, whole, false));
      }),
      { numRuns: runs(30) },
    );
  });

  it("is valid exactly if JSON.parse accepts it, for texts that are nearly JSON", async () => {
    const nearly = fc
      .tuple(
        fc.json(),
        fc.nat(),
        fc.constantFrom("", ",", "}", "]", '"', "\\", "1", "e", "\u0001", "é"),
      )
      .map(([text, at, inserted]) => {
        const place = at % (text.length + 1);
        return text.slice(0, place) + inserted + text.slice(place + (at % 2));
      });
    await fc.assert(
      fc.property(nearly, (text) => {
        let valid = true;
        try {
          JSON.parse(text);
        } catch {
          valid = false;
        }
        let whole = false;
        try {
          whole = text.slice(checkJson(text)).trim() === "";
        } catch {
          // It is not.
        }
        assert.equal(whole, valid, text);
      }),
      { numRuns: runs(2_000) },
    );
  });

  it("finds the same values in a body however it is cut", async () => {
    const bodies = fc.array(fc.object(), { maxLength: 5 });
    await fc.assert(
      fc.property(bodies, fc.iterator(fc.integer({ min: 1, max: 7 })), (values, sizes) => {
        const texts = values.map((value) => JSON.stringify(value));
        const body = Buffer.from(texts.join("\n "));
        const splitter = new JsonSplitter(1_000_000);
        const found: string[] = [];
        const take = (last: boolean): void => {
          for (let next = splitter.next(last); next !== null; next = splitter.next(last))
            found.push(next);
        };
        for (let at = 0; at < body.length;) {
          const end = at + (sizes.next().value ?? 1);
          splitter.push(body.subarray(at, end));
          take(false);
          at = end;
        }
        splitter.finish();
        take(true);
        assert.deepEqual(
          found.map((text) => text.trim()),
          texts,
        );
      }),
      { numRuns: runs(200) },
    );
  });
});
