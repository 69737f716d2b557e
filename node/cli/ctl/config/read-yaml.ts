/** Reads the mappings of a YAML document. It rejects the features with which a reviewer would not see what a key gets. */
import { Composer, type CST, isAlias, isMap, isScalar, Lexer, type ParsedNode, Parser } from "yaml";
import { limitText, LIMITS } from "./entries.ts";
import { DEPTH_MAX, type Field, type Source, TOO_DEEP } from "./fields.ts";

/** A key with its value has up to 12 lexemes, such as its indentation and its colon. */
const LEXEMES_MAX = 15 * LIMITS.yaml.keys;
/** Besides the mappings, the parser's stack has the document and a scalar. */
const STACK_MAX = DEPTH_MAX + 2;
const STRING_TAG = "tag:yaml.org,2002:str";

export function readYaml(source: Source): Field["value"] {
  // The failsafe schema has only strings. The library's search for repeated keys takes quadratic time.
  const composer = new Composer({ schema: "failsafe", uniqueKeys: false });
  const documents = [...composer.compose(tokensOf(source), true)];
  for (const { errors } of documents)
    for (const { pos, code, message } of errors) {
      // A message may quote the text after its first colon.
      const cause = code === "BAD_DQ_ESCAPE" ? "Invalid escape sequence" : message.split(": ")[0];
      throw source.error(pos[0], `is not valid YAML: ${cause}`);
    }
  // A last line `---` begins an empty document.
  const [first, second] = documents
    .map(({ contents }) => contents)
    .filter((node) => !isEmpty(node));
  if (second) throw source.error(second.range[0], "begins a second document. Apply one at a time");
  return first ? valueOf(source, first, 1) : [];
}

/** Parses lexeme by lexeme, so that the limits apply before the text has taken much time or memory. */
function* tokensOf(source: Source): Generator<CST.Token, void, undefined> {
  const parser = new Parser();
  let lexemes = 0;
  for (const lexeme of new Lexer().lex(source.text)) {
    yield* parser.next(lexeme);
    if (parser.stack.length > STACK_MAX) throw source.error(parser.offset, TOO_DEEP);
    if (++lexemes > LEXEMES_MAX)
      throw source.error(parser.offset, `is past the limit: ${limitText("yaml")}`);
  }
  yield* parser.end();
}

function valueOf(source: Source, node: ParsedNode, depth: number): Field["value"] {
  const [offset] = node.range;
  if (isAlias(node))
    throw source.error(offset, "has an alias. Write out the value, or put it in quotes");
  if (node.tag !== undefined && node.tag !== STRING_TAG)
    throw source.error(offset, "has a tag. Put text in quotes, and write bytes as {base64: …}");
  // In `password: &abc def`, the user hardly means an anchor.
  if (node.anchor !== undefined)
    throw source.error(offset, "has an anchor. Remove it, or put the value in quotes");
  if (isScalar(node)) return node.source;
  if (!isMap(node) || depth > DEPTH_MAX) throw source.error(offset, TOO_DEEP);
  return node.items.map(({ key, value }): Field => {
    const [at] = key.range;
    const name = valueOf(source, key, DEPTH_MAX + 1) as string;
    if (name === "<<" && isScalar(key) && key.type === "PLAIN")
      throw source.error(at, "has a merge key. Write out the keys");
    if (value === null || isEmpty(value))
      throw source.error(at, 'has no value. For an empty value, write "", and for no keys, {}');
    return { name, offset: at, value: valueOf(source, value, depth + 1) };
  });
}

function isEmpty(node: ParsedNode | null): boolean {
  return node === null || (isScalar(node) && node.type === "PLAIN" && node.source === "");
}
