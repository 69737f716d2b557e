import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runInNewContext } from "node:vm";
import { withPlainMembers } from "../../../../node/build/plain-members.ts";

/** Runs the files as one script, as a bundle does, and returns its last value. */
function resultOf(...files: string[]): unknown {
  const code = files.map((source, at) => withPlainMembers(`${at}.js`, source)).join("\n");
  assert.doesNotMatch(code, /[ .]#\w/);
  return structuredClone(runInNewContext(code));
}

describe("private members as plain properties", () => {
  it("keep fields, methods, accessors, and brand checks working, and leave texts alone", () => {
    const source = `class A {
      static #made = 0;
      #n = 1;
      get #twice() { return this.#n * 2; }
      #add(n) { this.#n += n; }
      run(other) {
        this.#add(++A.#made);
        return [this.#twice, other?.#n, #n in this, #n in {}, "#n", /#n/.source, \`#n\${this.#n}\`];
      }
    }
    new A().run(null);`;
    assert.deepEqual(resultOf(source), [4, undefined, true, false, "#n", "#n", "#n2"]);
  });

  it("keep equal names apart, in one file and in several", () => {
    const a = "class A { #n = 1; n = 0; a() { return this.#n; } }";
    const b = "class B extends A { #n = 2; b() { return this.#n; } }";
    const use = "const b = new B(); [b.n, b.a(), b.b()];";
    assert.deepEqual(resultOf(`${a} ${b}`, use), [0, 1, 2]);
    assert.deepEqual(resultOf(" ".repeat("extends A ".length) + a, b, use), [0, 1, 2]);
  });

  it("take a name from the nearest class that declares it", () => {
    const source = `class A {
      #outer = 1;
      #both = 2;
      run() {
        const B = class { #both = 3; run(a) { return [a.#outer, this.#both]; } };
        return [...new B().run(this), this.#both];
      }
    }
    new A().run();`;
    assert.deepEqual(resultOf(source), [1, 3, 2]);
  });
});
