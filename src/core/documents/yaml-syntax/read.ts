import {
  Composer,
  type CST,
  type Document,
  isScalar,
  Lexer,
  type Node,
  Parser,
  type Scalar,
} from 'yaml';

type YamlOptions = NonNullable<ConstructorParameters<typeof Composer>[0]> & {
  /** Called after each lexeme, and before a document's nodes are built. Both may throw to enforce a limit. */
  readonly onLexeme?: (lexeme: string, parser: Parser) => void;
  readonly onDocument?: (token: CST.Document) => void;
};

/** YAML 1.2 with merge keys, and integers that are never rounded. */
export const typedScalars: YamlOptions = { intAsBigInt: true, merge: true };
/** Every scalar stays text, so that `007` and `1e3` keep their digits. */
export const textScalars: YamlOptions = { schema: 'failsafe', resolveKnownTags: false };

const lexemesPerStep = 5000;

/** Replaces the library's messages for the most common mistakes. */
export const yamlCauses: Readonly<Record<string, string>> = {
  BLOCK_AS_IMPLICIT_KEY:
    'check the indentation of the next line, and put a value that contains ": " in quotes',
  MULTILINE_IMPLICIT_KEY: 'expected "name: value", with a space after the colon',
};

/**
 * Returns at least one document, and yields at times so that the caller can let other work run. The
 * documents have the first error, and the first warning of each kind.
 */
export function* readYamlInSteps(
  text: string,
  { onDocument, onLexeme, ...options }: YamlOptions,
): Generator<void, Document.Parsed[]> {
  // The library's check for duplicate keys takes quadratic time, so most callers make their own.
  const composer = new Composer({ uniqueKeys: false, ...options });
  // The library would retain an Error for each mistake and warning, and has no option against that.
  const reporter = composer as unknown as { onError: (...details: unknown[]) => void };
  const { onError } = reporter;
  const reported = new Set<unknown>();
  reporter.onError = (source, code, message, isWarning) => {
    const kind = isWarning ? code : 'error';
    if (!reported.has(kind)) onError(source, code, message, isWarning);
    reported.add(kind);
  };
  const documents: Document.Parsed[] = [];
  /** Returns false after a token that the parser cannot place. */
  const compose = (tokens: Iterable<CST.Token>): boolean => {
    for (const token of tokens) {
      if (token.type === 'document') onDocument?.(token);
      documents.push(...composer.next(token));
      if (token.type === 'error') return false;
    }
    return true;
  };
  const finish = (): Document.Parsed[] => [...documents, ...composer.end(true, text.length)];
  const parser = new Parser();
  let lexemeCount = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (!compose(parser.next(lexeme))) return finish();
    onLexeme?.(lexeme, parser);
    if (++lexemeCount % lexemesPerStep === 0) yield;
  }
  compose(parser.end());
  return finish();
}

/** Like `readYamlInSteps`, without a pause. */
export function readYaml(text: string, options: YamlOptions): Document.Parsed[] {
  for (const steps = readYamlInSteps(text, options); ;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export const offsetOf = (node: Node): number => node.range?.[0] ?? 0;

/** Returns true for a document that has only `---` and comments. */
export const isBlank = ({ contents }: Document): boolean =>
  contents === null || (isScalar(contents) && contents.range?.[0] === contents.range?.[1]);

/** Returns a key as it is written, because its value would turn `1.10` into "1.1" and `0x1F` into "31". */
export const readKeyName = ({ source = '', value }: Scalar): string =>
  typeof value === 'string' ? value : source;
