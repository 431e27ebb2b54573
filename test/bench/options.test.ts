import { describe, expect, it } from 'vitest';
import { parseOptions } from '../../tools/bench/options.mjs';

const names = ['put-1', 'get-1'];

describe('benchmark options', () => {
  it('defaults to all cases on this checkout, in five rounds of five seconds', () => {
    const options = parseOptions([], names);
    expect(options).toMatchObject({ cases: names, rounds: 5, secs: 5 });
    expect(options.builds).toEqual([{ name: 'doozer', folder: null, nodeArgs: [], env: {} }]);
  });

  it('parses cases, rounds, seconds and Node.js options', () => {
    const args = [
      '--cases',
      'get-1',
      '--rounds',
      '3',
      '--secs',
      '0.5',
      '--node-args=--cpu-prof  -i',
    ];
    const { cases, rounds, secs, builds } = parseOptions(args, names);
    expect({ cases, rounds, secs }).toEqual({ cases: ['get-1'], rounds: 3, secs: 0.5 });
    expect(builds[0]?.nodeArgs).toEqual(['--cpu-prof', '-i']);
  });

  it('replaces a group by its cases', () => {
    const { cases } = parseOptions(['--cases', 'reads,put-1'], names, { reads: ['get-1'] });
    expect(cases).toEqual(['get-1', 'put-1']);
  });

  it('names paired builds A and B', () => {
    expect(parseOptions(['--paired', 'old/dist', 'new/dist'], names).builds).toEqual([
      { name: 'A', folder: 'old/dist', nodeArgs: [], env: {} },
      { name: 'B', folder: 'new/dist', nodeArgs: [], env: {} },
    ]);
  });

  it('applies --node-args-b and --env-b only to build B', () => {
    const args = ['--node-args=--one', '--node-args-b=--two', '--env-b=X=1 Y=a=b'];
    const [a, b] = parseOptions(['--paired', 'dist', 'dist', ...args], names).builds;
    expect(a).toMatchObject({ nodeArgs: ['--one'], env: {} });
    expect(b).toMatchObject({ nodeArgs: ['--one', '--two'], env: { X: '1', Y: 'a=b' } });
  });

  it.each([
    [['--cases', 'put-1,nothing'], 'Unknown case "nothing": choose from put-1, get-1'],
    [['--rounds', 'many'], '--rounds "many": expected a number from 1 to 1000'],
    [['--secs', '0'], '--secs "0": expected a number from 0.1 to 600'],
    [['--paired', 'old/dist'], 'takes two builds, A and B'],
    [['--paired', 'a', 'b', '--dist', 'c'], '--dist cannot be combined with --paired'],
    [['--env-b=X=1'], '--node-args-b and --env-b require --paired'],
    [['--paired', 'a', 'b', '--env-b=X'], '--env-b "X": expected NAME=VALUE'],
    [['stray'], 'Unexpected argument "stray"'],
    [['--load', 'java'], '--load "java": expected go or node'],
    [['--unheard-of'], '--unheard-of'],
  ])('rejects %j with an explanation', (args, message) => {
    expect(() => parseOptions(args, names)).toThrow(message);
  });
});
