// Runs scenario files, which list commands and their expected output in plain text.
//
//   # Comments explain the scenario.
//   set /a "two words" rev=0        <- a directive: a name, words, key=value arguments
//   more input, if there is any     <- input lines, up to the dashes
//   ----
//   applied revision=1              <- the expected output, up to a blank line
//
// Expected output that contains blank lines goes between doubled dashes:
//
//   show
//   ----
//   ----
//   first
//
//   third
//   ----
//   ----
//
// Words are split at whitespace. Double quotes preserve whitespace and accept JSON escapes. Any
// argument that the handler does not read fails the test with file and line, which catches typos.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

/** One command of a scenario, as passed to its handler. */
export type Directive = {
  readonly name: string;
  /** The `key=value` arguments. */
  readonly args: ReadonlyMap<string, string>;
  /** Words without `key=`, in order. */
  readonly words: readonly string[];
  /** The lines between the directive and the dashes. */
  readonly input: string;
};

/**
 * Handlers by directive name. Each returns the output to compare with the text under the dashes.
 */
export type Handlers = Readonly<Record<string, (directive: Directive) => string | Promise<string>>>;

/**
 * Registers one test for each `.txt` file in `directory`. `createHandlers` is called once per file,
 * so the files are independent.
 */
export function describeScenarios(directory: URL, createHandlers: () => Handlers): void {
  const files = readdirSync(directory)
    .filter((name) => name.endsWith('.txt'))
    .sort();
  if (files.length === 0) throw new Error(`No scenario (*.txt) in "${directory}"`);
  describe(relative(process.cwd(), fileURLToPath(directory)), () => {
    test.each(files)('%s', (name) =>
      runScenario(fileURLToPath(new URL(name, directory)), createHandlers()),
    );
  });
}

/**
 * Runs a scenario file and compares each handler's output with the expected text. With `REWRITE=1`
 * it updates the file instead, so that the change can be reviewed as a diff.
 */
export async function runScenario(file: string, handlers: Handlers): Promise<void> {
  const text = readFileSync(file, 'utf8').replaceAll('\r\n', '\n');
  const displayPath = relative(process.cwd(), file);
  const isRewritten = process.env['REWRITE'] === '1';
  const { blocks, end } = parse(text, displayPath);
  for (const block of blocks) {
    const where = `${displayPath}:${block.line}: ${block.name}`;
    const actual = await runDirective(block, handlers).catch((error: Error) => {
      throw new Error(`${where}: ${error.message}`, { cause: error });
    });
    if (isRewritten) block.expected = actual;
    else expect(actual, where).toBe(block.expected);
  }
  const rewritten = [...blocks.map(format), ...end].join('\n');
  if (isRewritten && rewritten !== text) writeFileSync(file, rewritten);
}

async function runDirective(block: Block, handlers: Handlers): Promise<string> {
  const handle = Object.hasOwn(handlers, block.name) ? handlers[block.name] : undefined;
  if (handle === undefined) {
    throw new Error(
      `unknown directive; expected one of ${Object.keys(handlers).sort().join(', ')}`,
    );
  }
  const args = new Arguments(block.args);
  const unread = new Set([...block.words, ...(block.input === '' ? [] : ['input lines'])]);
  const text = await handle({
    name: block.name,
    args,
    get words() {
      for (const word of block.words) unread.delete(word);
      return block.words;
    },
    get input() {
      unread.delete('input lines');
      return block.input;
    },
  });
  const left = [...args.unread, ...unread];
  if (left.length > 0) throw new Error(`the handler did not use ${left.join(', ')}`);
  return text.replace(/^\n+/, '').trimEnd();
}

/** Tracks which arguments were read. Iterating counts as reading all of them. */
class Arguments extends Map<string, string> {
  readonly unread = new Set([...super.keys()].map((key) => `${key}=`));

  override get(key: string): string | undefined {
    this.unread.delete(`${key}=`);
    return super.get(key);
  }

  override entries(): MapIterator<[string, string]> {
    this.unread.clear();
    return super.entries();
  }

  override [Symbol.iterator](): MapIterator<[string, string]> {
    return this.entries();
  }
}

type Block = {
  /** Comments, the directive's line and its input, as written. */
  readonly head: readonly string[];
  readonly name: string;
  readonly args: ReadonlyMap<string, string>;
  readonly words: readonly string[];
  readonly input: string;
  /** The directive's line number, starting at 1. */
  readonly line: number;
  expected: string;
};

const dashes = '----';

/** Returns the directives of a file and the comments after the last one. */
function parse(text: string, file: string): { blocks: Block[]; end: string[] } {
  const blocks: Block[] = [];
  const lines = text.split('\n');
  let at = 0;
  /** Consumes and returns lines up to, but excluding, the first that matches. */
  const takeUntil = (matches: (line: string) => boolean): string[] => {
    const from = at;
    while (!matches(lines[at] ?? '')) {
      if (at++ >= lines.length) throw new Error(`${file}:${from}: unclosed doubled dashes`);
    }
    return lines.slice(from, at);
  };
  for (;;) {
    const comments: string[] = [];
    while (at < lines.length && /^(#|$)/.test(lines[at] ?? '')) comments.push(lines[at++] ?? '');
    if (at >= lines.length) return { blocks, end: comments };
    const line = at + 1;
    const [command = '', ...input] = takeUntil((it) => it === dashes || it === '');
    if (command === '' || lines[at] !== dashes) {
      throw new Error(`${file}:${line}: expected a directive followed by ${dashes}`);
    }
    at++;
    let expected: string[];
    if (lines[at] === dashes) {
      at++;
      expected = takeUntil((it) => it === dashes && lines[at + 1] === dashes);
      at += 2;
      if ((lines[at] ?? '') !== '') throw new Error(`${file}:${at + 1}: a blank line must follow`);
    } else {
      expected = takeUntil((it) => it === '');
    }
    blocks.push({
      ...parseCommand(command, `${file}:${line}`),
      head: [...comments, command, ...input],
      input: input.join('\n'),
      line,
      expected: expected.join('\n'),
    });
  }
}

function parseCommand(command: string, where: string): Pick<Block, 'name' | 'args' | 'words'> {
  const [name = '', ...rest] = command.match(/(?:"(?:[^"\\]|\\.)*"|[^\s"]|"(?=[^"]*$))+/g) ?? [];
  const args = new Map<string, string>();
  const words: string[] = [];
  const unquoted = (word: string): string => {
    if (!word.includes('"')) return word;
    try {
      return String(JSON.parse(word));
    } catch {
      throw new Error(`${where}: cannot read ${word}: quotes go around a whole word or value`);
    }
  };
  for (const word of rest) {
    const [, key, value] = /^([A-Za-z_][\w.-]*)=(.*)$/s.exec(word) ?? [];
    if (key === undefined || value === undefined) words.push(unquoted(word));
    else if (args.has(key)) throw new Error(`${where}: "${key}=" is given twice`);
    else args.set(key, unquoted(value));
  }
  return { name, args, words };
}

function format({ head, expected }: Block): string {
  const seen = expected === '' ? [] : expected.split('\n');
  const around = seen.includes('') || seen.includes(dashes) ? [dashes] : [];
  const after = around.length > 0 ? [dashes, dashes] : [];
  return [...head, dashes, ...around, ...seen, ...after].join('\n');
}
