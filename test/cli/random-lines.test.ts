import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { doozerd } from '../../src/cli/doozerd/main.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { scale } from '../support/scale.ts';
import { FakeTerminal } from './fake-terminal.ts';
import { doozerdLines, doozerLines, traces } from './random-lines.ts';

/** The number of command lines to try. `RANDOM_LINES=10000` raises it. */
const numRuns = Number(process.env['RANDOM_LINES'] ?? scale(200, 60));
const timeoutMs = 300_000 + numRuns * 400;
/** A command that is still running after this long is assumed to be blocking, and gets Ctrl-C. */
const waitMs = 60;
/** A command that has not exited after this long is assumed to hang. */
const endMs = 90_000;

let testNodes: TestNodes;
let uri: string;
let directory: string;
/** The working directory, since any argument may name a file to write. */
let home: string;
const cwd = process.cwd();
beforeAll(async () => {
  testNodes = new TestNodes();
  const { address } = await testNodes.start('node', { dataDirectory: null });
  uri = `doozer:?ca=${address}`;
  directory = mkdtempSync(join(tmpdir(), 'doozer-lines-'));
  home = mkdtempSync(join(tmpdir(), 'doozer-lines-home-'));
  process.chdir(home);
});
afterAll(async () => {
  process.chdir(cwd);
  await testNodes.end();
  for (const made of [directory, home]) rmSync(made, { recursive: true, force: true });
});

/** Matches warnings and hints, which may accompany an error. */
const notes =
  /doozer: (-\S+ has no effect on|waiting for|[^\n]* has no leader|"[^\n]*" cannot match a file|to return [^\n]* to an earlier state)/;

/** Counts the exit statuses, which are printed after a long run. */
class Tally {
  readonly #counts = new Map<number, number>();

  add(status: number): void {
    this.#counts.set(status, (this.#counts.get(status) ?? 0) + 1);
  }

  print(program: string, began: number): void {
    if (process.env['RANDOM_LINES'] === undefined) return;
    const counts = [...this.#counts]
      .sort(([a], [b]) => a - b)
      .map(([status, n]) => `${status}: ${n}`);
    const seconds = ((performance.now() - began) / 1000).toFixed(0);
    process.stdout.write(
      `${program}: ${numRuns} lines in ${seconds} s; by status ${counts.join(', ')}\n`,
    );
  }
}

/** A terminal whose programs exit immediately or at the first signal. */
class ShortTerminal extends FakeTerminal {
  override readonly startProgram: FakeTerminal['startProgram'] = async (words, env) => {
    const child = await new FakeTerminal().startProgram(words, env);
    child.onSignal = () => child.end(130);
    if (words[0] === 'true') child.end(0);
    return child;
  };
}

async function runUntilExit(words: readonly string[], terminal: FakeTerminal): Promise<number> {
  const ended = doozer(words, terminal);
  const interruptTimer = setTimeout(() => terminal.receive('SIGINT'), waitMs);
  let hangTimer: NodeJS.Timeout | undefined;
  const hangs = new Promise<never>((_, failed) => {
    hangTimer = setTimeout(() => failed(new Error('The command did not exit after Ctrl-C')), endMs);
  });
  try {
    return await Promise.race([ended, hangs]);
  } finally {
    clearTimeout(interruptTimer);
    clearTimeout(hangTimer);
  }
}

describe('random command lines', () => {
  it(
    'doozer exits with a documented status and at most one error',
    async () => {
      const tally = new Tally();
      const began = performance.now();
      const input = fc.oneof(
        fc.constantFrom('', 'body', 'absent /x\nthen\nset /x "y"\n'),
        fc.string(),
      );
      const lines = fc.property(doozerLines(uri), input, async (words, typed) => {
        const terminal = new ShortTerminal(typed, { DOOZER_URI: uri, XDG_STATE_HOME: home });
        const status = await runUntilExit(words, terminal);
        tally.add(status);
        expect([0, 1, 2, 123, 126, 127, 130]).toContain(status);
        const errorMessages = terminal.errorMessages.filter((line) => !notes.test(line));
        // A command with several paths reports each one that is missing, and continues.
        const fatal = errorMessages.filter((line) => !line.includes('no such file or directory'));
        expect(fatal.length).toBeLessThanOrEqual(1);
        expect(terminal.errors).not.toMatch(traces);
        // A report of health, as from `backup status`, explains its status on standard output.
        const isReport = status === 2 && /is unhealthy|"verdict":"unhealthy"/.test(terminal.output);
        if ((status === 2 || status === 127) && !isReport)
          expect(errorMessages).not.toHaveLength(0);
      });
      await fc.assert(lines, { numRuns });
      tally.print('doozer', began);
    },
    timeoutMs,
  );

  it(
    'doozerd accepts the line or rejects it with one error, and writes no files',
    async () => {
      const tally = new Tally();
      const began = performance.now();
      const before = readdirSync('.');
      const lines = fc.property(doozerdLines(directory), async (words) => {
        const terminal = new FakeTerminal();
        let started = 0;
        const status = await doozerd(words, terminal, async () => {
          started += 1;
        });
        tally.add(status);
        expect([0, 1, 2]).toContain(status);
        expect(terminal.errors).not.toMatch(traces);
        const errors = terminal.errorMessages.filter(
          (line) => !line.startsWith('doozerd: warning:'),
        );
        expect(errors.length).toBeLessThanOrEqual(1);
        if (status === 0) return;
        expect(started).toBe(0);
        // A damage report goes to standard output instead of standard error.
        expect(errors.length === 1 || terminal.output !== '').toBe(true);
      });
      await fc.assert(lines, { numRuns });
      expect(readdirSync(directory)).toEqual([]);
      expect(readdirSync('.')).toEqual(before);
      tally.print('doozerd', began);
    },
    timeoutMs,
  );
});
