// Parses the plain-text conformance cases. ../README.md describes the format.
import { readdirSync, readFileSync } from 'node:fs';

/** One line of a case. */
export type Step = {
  /**
   * `send` writes the bytes. `receive` expects them as the next frame. `receiveAny` does the same,
   * but adjacent steps of this kind may match in any order. `closed` expects the node to close the
   * connection without sending anything more.
   */
  readonly kind: 'send' | 'receive' | 'receiveAny' | 'closed';
  readonly connection: 'a' | 'b';
  /** A byte template, or an empty string for `closed`. */
  readonly bytes: string;
  /**
   * The readable form of the bytes, which is checked against them. `null` if the annotation is in
   * parentheses and therefore unchecked.
   */
  readonly reads: string | null;
  readonly line: number;
};

/**
 * The cluster's configuration: no secrets, a read-write secret, both secrets, or a short history.
 */
export type Setting = 'plain' | 'rw' | 'both' | 'forgetful';

export type Case = {
  readonly name: string;
  readonly file: string;
  readonly line: number;
  /** How the original doozerd behaves differently, or `null` if it behaves the same. */
  readonly differs: string | null;
  readonly setting: Setting;
  readonly steps: readonly Step[];
};

type CaseHeader = Omit<Case, 'steps'>;

const casesDirectory = new URL('../', import.meta.url);
const settings: readonly Setting[] = ['plain', 'rw', 'both', 'forgetful'];
const kinds = { '>': 'send', '<': 'receive', '~': 'receiveAny', '!': 'closed' } as const;

export const caseFiles: readonly string[] = readdirSync(casesDirectory)
  .filter((name) => name.endsWith('.txt'))
  .sort();

export function readCases(file: string): readonly Case[] {
  const cases: (CaseHeader & { readonly steps: Step[] })[] = [];
  const text = readFileSync(new URL(file, casesDirectory), 'utf8');
  for (const [index, raw] of text.split('\n').entries()) {
    const line = index + 1;
    const trimmed = raw.trimEnd();
    if (trimmed === '' || trimmed.startsWith('#')) continue;
    const fail = (reason: string): never => {
      throw new Error(`test/legacy-protocol/${file}:${line}: ${reason}`);
    };
    if (trimmed.startsWith('= ')) {
      const name = trimmed.slice(2);
      cases.push({ name, file, line, differs: null, setting: 'plain', steps: [] });
      continue;
    }
    const last = cases.at(-1) ?? fail('a line before the first case');
    const step = parseStep(trimmed, line);
    if (step !== null) last.steps.push(step);
    else cases[cases.length - 1] = { ...last, ...parseHeader(trimmed, fail) };
  }
  return cases;
}

function parseHeader(trimmed: string, fail: (reason: string) => never): Partial<CaseHeader> {
  const [word = '', ...rest] = trimmed.split(' ');
  const value = rest.join(' ');
  if (word === 'differs') return { differs: value };
  const setting = settings.find((known) => known === value);
  if (word === 'at' && setting !== undefined) return { setting };
  return fail(`"${trimmed}" is not a valid line of a case`);
}

function parseStep(trimmed: string, line: number): Step | null {
  const form = /^(b?)([<>~!]) ?([^;]*?) *(?:; (.*))?$/.exec(trimmed);
  if (form === null) return null;
  const [, b, sign = '', bytes = '', comment = ''] = form;
  const kind = kinds[sign as keyof typeof kinds];
  const reads = comment === '' || comment.startsWith('(') ? null : comment;
  return { kind, connection: b === 'b' ? 'b' : 'a', bytes, reads, line };
}
