// Parses YAML in stages, because the library's trees take over a hundred times the size of the text.
import { Composer, CST, type Document, Lexer, Parser } from 'yaml';
import { limits } from '../../base/index.ts';
import { bytesPerStringPiece, checkMemory } from '../files/memory-check.ts';
import { tooDeepError, tooManyKeysError } from './format.ts';

/** The heap that the library takes, as measured on Node 20. */
const heapBytes = { scalar: 150, pair: 40, collection: 320, flowItem: 400, keyMin: 400 };

/** V8 copies a string up to this length, here with its quotes, instead of linking its pieces. */
const copiedLengthMax = 14;

/** Estimates the heap that the composer needs for a token. */
function measureNode(token: CST.Token | null | undefined): number {
  // The library appends the characters of such a scalar one by one.
  if (token?.type === 'double-quoted-scalar')
    return (
      heapBytes.scalar + Math.max(0, token.source.length - copiedLengthMax) * bytesPerStringPiece
    );
  if (!CST.isCollection(token)) return heapBytes.scalar;
  let bytes = heapBytes.collection;
  for (const { key, sep, value } of token.items)
    bytes += measureNode(value) + (sep ? heapBytes.pair + measureNode(key) : 0);
  return bytes;
}

/** Returns a function that gives the type of each lexeme in turn, or `null` for a scalar's text. */
function createClassifier(): (lexeme: string) => CST.TokenType | null {
  let previous: CST.TokenType | null = null;
  return (lexeme) => {
    previous = previous === 'scalar' ? null : CST.tokenType(lexeme);
    return previous;
  };
}

/** Counts keys and list items without building a tree. @throws InputError if there are too many. */
export function checkYamlKeyCount(text: string): void {
  if (text.length <= limits.importKeysMax) return;
  const classify = createClassifier();
  let [count, offset, flowDepth] = [0, 0, 0];
  for (const lexeme of new Lexer().lex(text)) {
    const type = classify(lexeme);
    if (type === 'flow-seq-start' || type === 'flow-map-start') flowDepth++;
    else if (type === 'flow-seq-end' || type === 'flow-map-end') flowDepth--;
    else if (flowDepth > 0 ? type === 'comma' : type === 'map-value-ind' || type === 'seq-item-ind')
      count++;
    if (count > limits.importKeysMax) throw tooManyKeysError(offset);
    if (flowDepth > limits.importDepthMax) throw tooDeepError(offset);
    if (type !== 'scalar' && type !== 'doc-mode') offset += lexeme.length;
  }
  checkMemory(count * heapBytes.keyMin);
}

/** Yields the syntax tree of each document, and the tokens between them. */
function* parseTokens(text: string): Generator<CST.Token> {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    const top = parser.stack.at(-1);
    if (parser.stack.length > limits.importDepthMax) throw tooDeepError(parser.offset);
    // The parser rewrites all items of a [list] in the step after its end.
    const isListEnd = lexeme === ']' && top?.type === 'flow-collection';
    checkMemory(isListEnd ? top.items.length * heapBytes.flowItem : 0);
  }
  yield* parser.end();
}

/** Returns the documents, with at least the first error. Every scalar is text. @throws InputError */
export function parseYamlDocuments(text: string): Document.Parsed[] {
  // The library's check for duplicate keys takes quadratic time, so the caller checks them.
  const composer = new Composer({ schema: 'failsafe', resolveKnownTags: false, uniqueKeys: false });
  // The library would retain an Error for each mistake and warning, and has no option against that.
  const reporter = composer as unknown as { onError: (...details: unknown[]) => void };
  const { onError } = reporter;
  let hasFailed = false;
  reporter.onError = (source, code, message, isWarning) => {
    if (isWarning || hasFailed) return;
    hasFailed = true;
    onError(source, code, message);
  };
  const documents: Document.Parsed[] = [];
  for (const token of parseTokens(text)) {
    if (token.type === 'document') checkMemory(measureNode(token.value));
    documents.push(...composer.next(token));
    if (token.type === 'error') break;
  }
  return [...documents, ...composer.end()];
}
