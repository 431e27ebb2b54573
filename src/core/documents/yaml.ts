import {
  type Alias,
  CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type Node,
  type Parser,
  type Scalar,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { limits } from '../../base/index.ts';
import { addKeyNote, getKeyNote } from './key-notes.ts';
import {
  defineKey,
  type NextTurn,
  toInteger,
  tooDeep,
  tooManyValues,
  ValueChecker,
} from './value-checker.ts';
import {
  isBlank,
  offsetOf,
  readKeyName,
  readYamlInSteps,
  resolveAliases,
  typedScalars,
  yamlCauses,
} from './yaml-syntax/index.ts';

/** As in `key: value,`. The syntax tree needs far more memory than the values, so it is bounded first. */
const tokensPerValueMax = 4;

const standardTag =
  /^(?:!|tag:yaml\.org,2002:(?:str|int|float|bool|null|timestamp|binary|map|seq|merge))$/;

/** Replaces the library's messages that are unclear, or that quote the document. */
const causes: Readonly<Partial<Record<YAMLError['code'], string>>> = {
  ...yamlCauses,
  BAD_DQ_ESCAPE:
    'a string contains an invalid escape; write a backslash as \\\\, or use single quotes',
  BAD_SCALAR_START: 'a value starts with a reserved character; put it in quotes',
  TAG_RESOLVE_FAILED: 'the tag is not supported here; put text that starts with "!" in quotes',
  UNEXPECTED_TOKEN:
    'there is unexpected text; check the indentation, and put a value with special characters in quotes',
};

/** Parses YAML 1.2 with merge keys. @throws DocumentError */
export async function parseYaml(text: string, nextTurn: NextTurn): Promise<unknown> {
  const checker = new ValueChecker(text);
  const documents = await readDocuments(text, checker, nextTurn);
  const [problem] = documents.flatMap(({ errors, warnings }) => [
    ...errors,
    // The library would drop the tag, and with it the start of a value such as `!secret`.
    ...warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED'),
  ]);
  if (problem !== undefined)
    throw checker.createError(
      problem.pos[0],
      `invalid YAML: ${causes[problem.code] ?? problem.message}`,
    );
  const [first, second] = documents.filter((document) => !isBlank(document));
  if (second !== undefined) {
    throw checker.createError(
      second.range[0],
      'there is a second YAML document; store each in a file of its own',
    );
  }
  if (!first?.contents) return undefined;
  await nextTurn();
  return new NodeReader(first.contents, checker).read(first.contents, 0);
}

async function readDocuments(
  text: string,
  checker: ValueChecker,
  nextTurn: NextTurn,
): Promise<Document.Parsed[]> {
  let tokensLeft = tokensPerValueMax * (limits.documentValuesMax + 1);
  const onLexeme = (lexeme: string, parser: Parser): void => {
    if (lexeme !== CST.SCALAR && !/^[\s#]/.test(lexeme) && tokensLeft-- < 0)
      throw checker.createError(parser.offset, tooManyValues);
    // The stack also has the document and the current scalar.
    if (parser.stack.length > limits.documentDepthMax + 2)
      throw checker.createError(parser.offset, tooDeep);
  };
  for (const steps = readYamlInSteps(text, { ...typedScalars, onLexeme }); ; await nextTurn()) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

const hasAnchor = (node: unknown): boolean => (node as Node | null)?.anchor !== undefined;

/** Like the library's `toJS`, which searches the document for each alias and allows only 100 of them. */
class NodeReader {
  readonly #checker: ValueChecker;
  readonly #targetByAlias: ReadonlyMap<Alias, Node>;
  #charactersLeft: number = limits.documentCharsMax;
  #anchorCount = 0;

  constructor(root: Node, checker: ValueChecker) {
    this.#checker = checker;
    this.#targetByAlias = resolveAliases(root, {
      onProblem: (alias, problem) => {
        throw checker.createError(offsetOf(alias), `an alias ${problem}`);
      },
      onTag: (node, tag) => {
        if (!standardTag.test(tag))
          throw checker.createError(offsetOf(node), `invalid YAML: ${causes.TAG_RESOLVE_FAILED}`);
      },
    });
  }

  #resolve(node: unknown): Node | null {
    return (isAlias(node) ? this.#targetByAlias.get(node) : (node as Node | null)) ?? null;
  }

  /** Each alias becomes a copy, so that it counts towards the limits. */
  read(given: unknown, depth: number): unknown {
    const node = this.#resolve(given);
    this.#checker.countValue(node && offsetOf(node), depth);
    if (hasAnchor(given)) this.#anchorCount++;
    if (isSeq(node)) return node.items.map((item) => this.read(item, depth + 1));
    if (isMap(node)) return this.#readMapping(node, depth);
    if (!isScalar(node)) return null;
    this.#countCharacters(node);
    const { value } = node;
    if (typeof value === 'symbol') return value.description;
    return typeof value === 'bigint' ? toInteger(value) : value;
  }

  #countCharacters({ source = '' }: Scalar): void {
    this.#charactersLeft -= source.length;
    if (this.#charactersLeft >= 0) return;
    throw this.#checker.createError(
      null,
      `the aliases expand to more than ${limits.documentCharsMax} characters`,
    );
  }

  #readMapping(node: YAMLMap, depth: number): Record<string, unknown> {
    const mapping = {};
    const offsetByKey = new Map<string, number>();
    for (const pair of node.items) {
      const key = this.#resolve(pair.key);
      const offset = offsetOf((pair.key as Node | null) ?? node);
      if (!isScalar(key)) {
        throw this.#checker.createError(
          offset,
          'a key is not text; put text that starts with "{" or "[" in quotes',
        );
      }
      if (typeof key.value === 'symbol') {
        this.#checker.addKey(offsetByKey, '<<', offset);
        this.#merge(mapping, pair.value, offset, depth);
        continue;
      }
      this.#countCharacters(key);
      const name = readKeyName(key);
      this.#checker.addKey(offsetByKey, name, offset);
      const anchorCount = this.#anchorCount;
      defineKey(mapping, name, this.read(pair.value, depth + 1));
      const valueName = String((key.value as string | null) ?? '');
      addKeyNote(mapping, name, {
        valueName: valueName === name ? null : valueName,
        anchor: hasAnchor(pair.value) ? 'own' : this.#anchorCount > anchorCount ? 'inner' : null,
      });
    }
    return mapping;
  }

  /** Adds the keys that `mapping` lacks, from the value of a `<<`. */
  #merge(mapping: Record<string, unknown>, given: unknown, offset: number, depth: number): void {
    const value = this.#resolve(given);
    for (const base of isSeq(value) ? value.items : [value]) {
      if (!isMap(this.#resolve(base)))
        throw this.#checker.createError(offset, '"<<" needs a mapping, or a list of mappings');
      // A chain of merges counts as nesting, which bounds the recursion.
      const merged = this.read(base, depth + 1) as object;
      for (const [key, child] of Object.entries(merged)) {
        if (Object.hasOwn(mapping, key)) continue;
        defineKey(mapping, key, child);
        addKeyNote(mapping, key, getKeyNote(merged, key));
      }
    }
  }
}
