import { blanks, typographicQuotes, unquote } from '../../../base/index.ts';
import type * as library from '../../../client/connect/index.ts';
import type { Compare, Operation, Relation } from '../../../client/index.ts';
import { parseTtl } from '../../kit/arguments/durations.ts';
import { parseRevision } from '../../kit/arguments/numbers.ts';
import { CliError } from '../../kit/output/cli-error.ts';

/** A token and its 1-based column. */
type Token =
  | { readonly kind: 'plain'; readonly text: string; readonly column: number }
  | { readonly kind: 'quoted'; readonly bytes: Uint8Array; readonly column: number };

/**
 * The client library's builders for comparisons and operations. They are passed in because the
 * library is imported lazily.
 */
export type TransactionBuilders = Pick<
  typeof library,
  'count' | 'create' | 'del' | 'get' | 'put' | 'when'
>;

/** A parsed transaction. */
export type ParsedTransaction = {
  readonly compares: readonly Compare[];
  readonly ifTrue: readonly Operation[];
  readonly ifFalse: readonly Operation[];
};

const plainWord = new RegExp(`[^${blanks}"#]+`, 'y');
/** Typographic quotes are never valid in a path, number or keyword. */
const typographicQuote = new RegExp(`[${typographicQuotes}]`);

/** Reads the tokens of one line from left to right. */
class TokenReader {
  readonly #lineNumber: number;
  readonly #tokens: readonly Token[];
  /** The 1-based column after the last character. */
  readonly #endColumn: number;
  #nextTokenIndex = 0;

  constructor(text: string, lineNumber: number) {
    this.#lineNumber = lineNumber;
    this.#endColumn = text.length + 1;
    this.#tokens = this.#tokenise(text);
  }

  get isEmpty(): boolean {
    return this.#tokens.length === 0;
  }

  get hasMore(): boolean {
    return this.#nextTokenIndex < this.#tokens.length;
  }

  /** Reads an unquoted token. */
  readUnquoted(expected: string): string {
    const word = this.#takeToken(expected);
    return word.kind === 'plain' ? word.text : this.#failAt(word.column, `expected ${expected}`);
  }

  readQuotedBytes(): Uint8Array {
    const word = this.#takeToken('a quoted string');
    if (word.kind === 'quoted') return word.bytes;
    return this.#failAt(word.column, `expected a quoted string, not ${word.text}`);
  }

  readPath(): string {
    const path = this.readUnquoted('a path');
    return path.startsWith('/')
      ? path
      : this.fail(`invalid path ${path}: paths begin with a slash`);
  }

  readInteger(expected: string): number {
    const text = this.readUnquoted(expected);
    return parseRevision(text) ?? this.fail(`${expected} must be an integer, not ${text}`);
  }

  readRelation(): Relation {
    const text = this.readUnquoted('a relation');
    if (text === '=' || text === '!=' || text === '<' || text === '>') return text;
    return this.fail(`expected one of = != < >, not ${text}`);
  }

  /** Reads an optional revision guard, which defaults to -1. */
  readRevisionGuard(): number {
    const word = this.#tokens[this.#nextTokenIndex];
    return word?.kind === 'plain' && word.text !== 'lease' ? this.readInteger('a guard') : -1;
  }

  /** Reads an optional `lease ID` or `ttl DURATION` at the end of the line. */
  readOptionalLifetime(): { lease: number } | { ttlMs: number } | Record<never, never> {
    if (!this.hasMore) return {};
    const word = this.readUnquoted('"lease", "ttl" or the end of the line');
    if (word !== 'lease' && word !== 'ttl')
      return this.fail('only "lease ID" or "ttl DURATION" may follow');
    const lifetime = word === 'ttl' ? this.#readTtl() : this.#readLease();
    const next = this.#tokens[this.#nextTokenIndex];
    if (next?.kind === 'plain' && next.text === (word === 'ttl' ? 'lease' : 'ttl'))
      this.#failAt(next.column, 'a ttl and a lease cannot be combined');
    return lifetime;
  }

  /** Reads an optional `ttl DURATION` at the end of the line. */
  readOptionalTtl(): { ttlMs: number } | Record<never, never> {
    if (!this.hasMore) return {};
    return this.readUnquoted('"ttl" or the end of the line') === 'ttl'
      ? this.#readTtl()
      : this.fail('only "ttl DURATION" may follow');
  }

  #readLease(): { lease: number } {
    const lease = this.readInteger('a lease');
    return lease > 0 ? { lease } : this.fail('a lease must be positive');
  }

  #readTtl(): { ttlMs: number } {
    const text = this.readUnquoted('a duration');
    if (!Number.isNaN(Number(text))) this.fail(`the ttl ${text} needs a unit, such as 30s or 7d`);
    return { ttlMs: parseTtl(text, 'ttl', (problem) => this.fail(problem)) };
  }

  expectEnd(): void {
    const word = this.#tokens[this.#nextTokenIndex];
    if (word !== undefined) this.#failAt(word.column, 'expected the end of the line');
  }

  /** Throws a syntax error at the last token that was read. */
  fail(reason: string): never {
    return this.#failAt(this.#tokens[this.#nextTokenIndex - 1]?.column ?? 1, reason);
  }

  #takeToken(expected: string): Token {
    const word = this.#tokens[this.#nextTokenIndex];
    if (word === undefined) return this.#failAt(this.#endColumn, `expected ${expected}`);
    this.#nextTokenIndex += 1;
    return word;
  }

  #tokenise(text: string): Token[] {
    const words: Token[] = [];
    let at = 0;
    while (at < text.length) {
      plainWord.lastIndex = at;
      const word = plainWord.exec(text)?.[0];
      if (word !== undefined) {
        this.#rejectTypographicQuotes(word, at);
        words.push({ kind: 'plain', text: word, column: at + 1 });
        at += word.length;
      } else if (text.charAt(at) === '#') break;
      else if (text.charAt(at) === '"') {
        const quoted = unquote(text, at);
        if (quoted.kind === 'wrong') {
          // The user may have closed the string with a typographic quote.
          if (quoted.errorOffset === text.length) this.#rejectTypographicQuotes(text.slice(at), at);
          return this.#failAt(quoted.errorOffset + 1, quoted.reason);
        }
        words.push({ kind: 'quoted', bytes: quoted.bytes, column: at + 1 });
        at = quoted.endOffset;
      } else at += 1;
    }
    return words;
  }

  #rejectTypographicQuotes(text: string, start: number): void {
    const at = text.search(typographicQuote);
    if (at < 0) return;
    this.#failAt(start + at + 1, `${text.charAt(at)} is a typographic quote; use "`);
  }

  #failAt(column: number, reason: string): never {
    throw new CliError(`Error: line ${this.#lineNumber}, column ${column}: ${reason}`);
  }
}

/**
 * @throws CliError with the line and column of a syntax error; ClusterError for an argument that
 * `make` rejects.
 */
export function parseTransaction(text: string, make: TransactionBuilders): ParsedTransaction {
  const compares: Compare[] = [];
  const ifTrue: Operation[] = [];
  const ifFalse: Operation[] = [];
  let section: 'if' | 'then' | 'else' = 'if';
  let number = 0;
  // Old editors end lines with a carriage return alone.
  for (const content of text.split(text.includes('\n') ? '\n' : '\r')) {
    number += 1;
    const line = new TokenReader(content, number);
    if (line.isEmpty) continue;
    const word = line.readUnquoted('a word');
    if (word === 'then' && section === 'if') section = 'then';
    else if (word === 'else' && section === 'then') section = 'else';
    else if (word === 'then' || word === 'else') line.fail(`unexpected "${word}"`);
    else if (section === 'if') compares.push(readCompare(word, line, make));
    else (section === 'then' ? ifTrue : ifFalse).push(readOperation(word, line, make));
    line.expectEnd();
  }
  if (section === 'if') {
    throw new CliError(`Error: line ${number}, column 1: missing "then" line`);
  }
  return { compares, ifTrue, ifFalse };
}

function readCompare(word: string, line: TokenReader, { when }: TransactionBuilders): Compare {
  switch (word) {
    case 'exists':
      return when.exists(line.readPath());
    case 'absent':
      return when.absent(line.readPath());
    case 'created':
      return when.created(line.readPath(), line.readRelation(), line.readInteger('a revision'));
    case 'changed':
      return when.changed(line.readPath(), line.readRelation(), line.readInteger('a revision'));
    case 'value':
      return when.value(line.readPath(), line.readRelation(), line.readQuotedBytes());
    case 'lease': {
      const path = line.readPath();
      const relation = line.readRelation();
      if (relation !== '=' && relation !== '!=')
        return line.fail('leases can only be compared with = or !=');
      const lease = line.readInteger('a lease (0 for none)');
      if (lease < 0) return line.fail('a lease cannot be negative');
      return when.lease(path, relation, lease === 0 ? null : lease);
    }
    default:
      return line.fail(
        `unknown comparison "${word}": expected absent, changed, created, exists, lease, value, or "then"`,
      );
  }
}

function readOperation(word: string, line: TokenReader, make: TransactionBuilders): Operation {
  switch (word) {
    case 'set': {
      const path = line.readPath();
      const unchangedSince = line.readRevisionGuard();
      return make.put(path, line.readQuotedBytes(), {
        unchangedSince,
        ...line.readOptionalLifetime(),
      });
    }
    case 'del':
      return make.del(line.readPath(), { unchangedSince: line.readRevisionGuard() });
    case 'get':
      return make.get(line.readPath());
    case 'create': {
      const prefix = line.readPath();
      return make.create(prefix, line.readQuotedBytes(), line.readOptionalLifetime());
    }
    case 'count':
      return make.count(line.readPath(), line.readInteger('a difference'), line.readOptionalTtl());
    default:
      return line.fail(`unknown operation "${word}": expected count, create, del, get or set`);
  }
}
