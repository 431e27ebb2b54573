import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { createKeyGetter, createPrng, keyRandomBits } from '../../src/base/index.ts';
import { hasPrograms } from '../support/programs.ts';

const checks = `
import sys, uuid
texts = sys.stdin.read().split()
ids = [uuid.UUID(text) for text in texts]
assert [str(id) for id in ids] == texts
assert {(id.version, id.variant) for id in ids} == {(8, uuid.RFC_4122)}
assert all(a < b for a, b in zip(ids, ids[1:]))
print(len(ids))
`;

test.runIf(hasPrograms('python3'))(
  "UUIDs are valid and ascending according to Python's uuid module",
  () => {
    const random = createPrng(7);
    const bits = (count: number): number =>
      random.below(2 ** (count - 32)) * 2 ** 32 + random.below(2 ** 32);
    const revisions = Array.from({ length: 500 }, () => bits(53)).sort((a, b) => a - b);
    const keys = [...new Set(revisions)].flatMap((first) => {
      const set = { form: 'uuid', first, random: bits(keyRandomBits), count: 2 ** 20 } as const;
      return [0, 1, 4095, 4096, 2 ** 20 - 1].map(createKeyGetter(set));
    });
    const { stderr, stdout } = spawnSync('python3', ['-c', checks], {
      input: keys.join('\n'),
      encoding: 'utf8',
    });
    expect(stderr).toBe('');
    expect(stdout).toBe(`${keys.length}\n`);
  },
);
