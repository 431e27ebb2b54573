import { expect, test } from 'vitest';
import { toBackupFacts } from '../../src/web/client/backup-facts.ts';

test('a node without a backup store reports whether another member has one', () => {
  const health = { backup: null, clockMs: 3000, replica: null };
  expect([false, true].map((has) => toBackupFacts(health, has).status)).toEqual([
    'none',
    'elsewhere',
  ]);
});
