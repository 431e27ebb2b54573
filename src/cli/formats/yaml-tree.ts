// Parses YAML in stages, because the library's trees take over a hundred times the size of the text.
import { Composer, CST, type Document, Lexer, Parser } from 'yaml';
import { limits } from '../../base/index.ts';
import { bytesPerStringPiece, checkMemory, requireMemory } from '../files/memory-check.ts';
import { tooDeepError, tooManyKeysError } from './format.ts';

/** The heap that the composer takes for a scalar, alias or collection, as measured on Node 20. */
const bytesPerNode = 220;
/** The least that a key or item takes in both trees. */
const bytesPerKeyMin = 400;
/** Measuring the heap for each of many small documents would be slow. */
const uncheckedBytesMax = 256 * 1024;

/** V8 copies a string up to this length, here with its quotes, instead of linking its pieces. */
const copiedLengthMax = 14;

/** The tokens that start a node, which may be empty. */
const nodeTokens = new Set<string | null>([
  ...['scalar', 'single-quoted-scalar', 'double-quoted-scalar', 'alias', 'explicit-key-ind'],
  ...['seq-item-ind', 'map-value-ind', 'flow-seq-start', 'flow-map-start'],
]);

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
  requireMemory(count * bytesPerKeyMin);
}

/** Yields the syntax tree of each document, if the heap has space for composing it. */
function* parseTokens(text: string): Generator<CST.Token> {
  const parser = new Parser();
  const classify = createClassifier();
  let composedBytes = 0;
  for (const lexeme of new Lexer().lex(text)) {
    const type = classify(lexeme);
    if (nodeTokens.has(type)) composedBytes += bytesPerNode;
    // The library appends the characters of such a scalar one by one.
    if (type === 'double-quoted-scalar')
      composedBytes += Math.max(0, lexeme.length - copiedLengthMax) * bytesPerStringPiece;
    for (const token of parser.next(lexeme)) {
      if (composedBytes > uncheckedBytesMax) requireMemory(composedBytes);
      composedBytes = 0;
      yield token;
    }
    if (parser.stack.length > limits.importDepthMax) throw tooDeepError(parser.offset);
    checkMemory();
  }
  requireMemory(composedBytes);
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
    documents.push(...composer.next(token));
    if (token.type === 'error') break;
  }
  return [...documents, ...composer.end()];
}
