import { expect, test } from 'vitest';
import type { BackupHealth } from '../../../../src/protocol/native/index.ts';
import { toBackupFacts } from '../../../../src/server/api/web/backup-facts.ts';

const copying: BackupHealth = {
  ...{ store: '/backup', keyFingerprint: null, state: 'copying', newestMs: 1000, behindMs: 0 },
  ...{ trouble: null, provedMs: null, restoreMs: null, proofTrouble: null },
};

test.each<[Partial<BackupHealth>, string]>([
  [{}, 'current'],
  [{ newestMs: null }, 'starting'],
  [{ state: 'standby' }, 'standby'],
  [{ behindMs: 60_000 }, 'behind'],
  [{ trouble: 'overdue' }, 'behind'],
  [{ proofTrouble: 'corrupt' }, 'unrestorable'],
  [{ state: 'failing', trouble: 'no space' }, 'failing'],
  [{ state: 'stopped' }, 'stopped'],
])('a backup with %j is %s', (changes, status) => {
  const health = { backup: { ...copying, ...changes }, clockMs: 3000, replica: null };
  expect(toBackupFacts(health, true).status).toBe(status);
});

test('a node without a backup store reports whether another member has one', () => {
  const health = { backup: null, clockMs: 3000, replica: null };
  expect([false, true].map((has) => toBackupFacts(health, has).status)).toEqual([
    'none',
    'elsewhere',
  ]);
});
