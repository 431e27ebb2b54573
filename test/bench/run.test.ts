import { describe, expect, it } from 'vitest';
import { runCases } from '../../tools/bench/run.mjs';

const a = { name: 'A', system: 'doozer' };
const b = { name: 'B', system: 'doozer' };
const quiet = () => {};

/** Creates a case that records its calls in `calls`. `fails` selects the rounds that throw. */
function recordingCase(
  calls: string[],
  fails: (contenderName: string, n: number) => boolean = () => false,
) {
  return {
    name: 'put',
    systems: ['doozer'],
    metrics: [],
    open: async ({ contender: { name } }) => {
      calls.push(`${name} opens`);
      return {
        round: async (n) => {
          calls.push(`${name} ${n}`);
          if (fails(name, n)) throw new Error(`round ${n}`);
          return { twice: 2 * n };
        },
        close: async () => {
          calls.push(`${name} closes`);
        },
      };
    },
  };
}

describe('runCases', () => {
  it('alternates contenders and rotates their order each round', async () => {
    const calls: string[] = [];
    const plan = { cases: [recordingCase(calls)], contenders: [a, b], options: { rounds: 2 } };
    await runCases(plan, quiet, quiet);
    expect(calls.join(', ')).toBe('A opens, B opens, A 0, B 0, B 1, A 1, A closes, B closes');
  });

  it('continues after a contender fails, and reopens it for the next round', async () => {
    const calls: string[] = [];
    const benchCase = recordingCase(calls, (contenderName, n) => contenderName === 'A' && n === 0);
    const plan = { cases: [benchCase], contenders: [a, b], options: { rounds: 2 } };
    const [result] = await runCases(plan, quiet, quiet);
    expect(calls.join(', ')).toBe(
      'A opens, B opens, A 0, A closes, B 0, B 1, A opens, A 1, A closes, B closes',
    );
    expect(result?.samples).toEqual({
      A: [{ round: 1, twice: 2 }],
      B: [
        { round: 0, twice: 0 },
        { round: 1, twice: 2 },
      ],
    });
    expect(result?.faults).toEqual({ A: ['round 0'], B: [] });
  });

  it('drops a contender after three failures', async () => {
    const benchCase = recordingCase([], () => true);
    const plan = { cases: [benchCase], contenders: [a], options: { rounds: 10 } };
    const [result] = await runCases(plan, quiet, quiet);
    expect(result?.faults['A']).toEqual(['round 0', 'round 1', 'round 2']);
  });

  it('uses the round count of the case and skips systems that it does not list', async () => {
    const calls: string[] = [];
    const rounds = (_options, { name }) => (name === 'A' ? 2 : 1);
    const peer = { name: 'etcd', system: 'etcd' };
    const cases = [{ ...recordingCase(calls), rounds }];
    await runCases({ cases, contenders: [a, b, peer], options: { rounds: 9 } }, quiet, quiet);
    expect(calls.filter((line) => /\d/.test(line)).join(', ')).toBe('A 0, B 0, A 1');
    expect(calls.join()).not.toContain('etcd');
  });
});
