import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { fuzz, targetNames, targetUrl } from '../../tools/fuzz/supervisor.mjs';
import { isNightly, isQuick, pickColumns, scale } from '../support/scale.ts';

const seed = Number(process.env['RANDOM_SEED'] ?? 1);
/** The full number of cases for each target, chosen to take about a second of CPU time. */
const casesOf = { native: 1500, commands: 1500, log: 150, snapshot: 400, backup: 300 };

describe('the fuzz target', () => {
  // Starting a target is costly, so the seed selects a share of them.
  const step = isNightly ? 1 : isQuick ? 24 : 8;
  test.each(targetNames.filter((_, i) => i % step === seed % step))(
    '%s finds no bug, and its parsers accept some of the inputs',
    async (name) => {
      const cases = scale(casesOf[name] ?? 3000);
      const { counts, findings, inputs } = await fuzz({ name, url: targetUrl(name), seed, cases });
      expect(findings).toEqual([]);
      expect(inputs).toBe(cases);
      // A target whose seeds or checksums are outdated rejects everything.
      const accepted = Object.values(counts).reduce((sum, it) => sum + it.accepted, 0);
      expect(accepted).toBeGreaterThan(cases / 20);
      expect(accepted).toBeLessThan(cases);
    },
  );
});

describe('the fuzzer', () => {
  const planted = (bug: string) => ({
    name: 'planted',
    url: new URL(`./planted.mjs?${bug}`, import.meta.url).href,
    seed: 1,
    hangMs: bug === 'loop' ? 300 : undefined,
  });

  const bugs = [
    ['exception', 'exception'],
    ['mismatch', 'mismatch'],
    ['loop', 'hang'],
    ['promise', 'hang'],
    ['slow', 'slow'],
    ['buffer', 'memory'],
  ];

  test.each(pickColumns(bugs, 0))(
    'finds a planted bug (%s), and reproduces it from the case number',
    async (bug, kind) => {
      const { findings } = await fuzz({ ...planted(bug), cases: 40 });
      expect(findings).toMatchObject([{ kind, parser: 'planted' }]);
      const [{ case: first, command }] = findings;
      expect(first).toBeGreaterThan(0);
      expect(command).toBe(`npm run fuzz -- planted --seed 1 --case ${first}`);
      const again = await fuzz({ ...planted(bug), first, cases: 1 });
      expect(again.findings).toMatchObject([{ kind, case: first }]);
    },
  );
});

describe('npm run fuzz', () => {
  const script = fileURLToPath(new URL('../../tools/fuzz.mjs', import.meta.url));
  const run = (...words: string[]) =>
    spawnSync(process.execPath, [script, ...words], { encoding: 'utf8' });

  test('prints the input of one case, which depends only on the seed and the number @slow', () => {
    const inputOf = (ofSeed: string) =>
      run('xml', '--seed', ofSeed, '--case', '7').stdout.split('\n')[0];
    const input = inputOf('3');
    expect(input).toMatch(/^(document|entities): "/);
    expect(inputOf('3')).toBe(input);
    expect(inputOf('4')).not.toBe(input);
  });

  test.each([
    [['nothing'], 'unknown target "nothing"'],
    [['--seconds', '1m'], '--seconds is "1m"'],
  ])('rejects %j', (words, message) => {
    expect(run(...words)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
  });
});
