// Bounds the memory for reading YAML, because the library's trees take over a hundred times the size of the text.
import { CST, type Document, Lexer, type Parser } from 'yaml';
import { limits } from '../../../base/index.ts';
import { readYaml, textScalars } from '../../../core/documents/yaml-syntax/index.ts';
import {
  bytesPerSplice,
  bytesPerStringPiece,
  checkMemory,
  countOccurrences,
} from '../files/memory-check.ts';
import { tooDeepError, tooManyKeysError } from './format.ts';

/** The heap that the library takes, as measured on Node 26. */
const heapBytes = {
  scalar: 150,
  scalarLine: 200,
  line: 100,
  pair: 40,
  collection: 320,
  flowItem: 400,
  keyMin: 400,
};

/** V8 copies a string up to this length, here with its quotes, instead of linking its pieces. */
const copiedLengthMax = 14;

/** Estimates the heap that the composer needs for a token. */
function measureNode(token: CST.Token | null | undefined): number {
  // The library appends the characters of such a scalar one by one.
  if (token?.type === 'double-quoted-scalar')
    return (
      heapBytes.scalar + Math.max(0, token.source.length - copiedLengthMax) * bytesPerStringPiece
    );
  if (CST.isScalar(token)) {
    // The library splits a scalar into its lines, and replaces each pair of single quotes.
    const quoteCount =
      token.type === 'single-quoted-scalar' ? countOccurrences(token.source, "''") : 0;
    const lineBytes = countOccurrences(token.source, '\n') * heapBytes.scalarLine;
    return heapBytes.scalar + lineBytes + quoteCount * bytesPerSplice;
  }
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

function checkParser(lexeme: string, parser: Parser): void {
  const top = parser.stack.at(-1);
  if (parser.stack.length > limits.importDepthMax) throw tooDeepError(parser.offset);
  // The parser rewrites all items of a [list] in the step after its end.
  const isListEnd = lexeme === ']' && top?.type === 'flow-collection';
  checkMemory(isListEnd ? top.items.length * heapBytes.flowItem : 0);
}

/** Returns the documents, with at least the first error. Every scalar is text. @throws InputError */
export function parseYamlDocuments(text: string): Document.Parsed[] {
  // The composer joins comments and blank lines piece by piece.
  let lineCount = 0;
  return readYaml(text, {
    ...textScalars,
    onLexeme: (lexeme, parser) => {
      if (lexeme === '\n') lineCount++;
      checkParser(lexeme, parser);
    },
    onDocument: ({ value }) => {
      checkMemory(measureNode(value) + lineCount * heapBytes.line);
      lineCount = 0;
    },
  }).filter(({ contents }) => contents !== null);
}
