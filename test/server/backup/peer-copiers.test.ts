import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { PeerCopiers } from '../../../src/server/backup/copying/peer-copiers.ts';

test('a new copier is noticed, however many have vanished since the last probe', async () => {
  let nowMs = 0;
  const copiers = new PeerCopiers({ now: () => nowMs });
  const active = { checkedAgoMs: 0, lastObject: 'object', leads: false };
  for (let i = 1; i <= 2 * limits.membersMax; i++) {
    nowMs += limits.backupStoreCheckMs + 1;
    copiers.onPeerReport({ address: `peer:${i}`, storedIndex: i, active });
  }
  await copiers.dropStaleAndProbeSharedStore({ read: async () => new Uint8Array(1) });
  expect(copiers.activePeers).toMatchObject([{ storedIndex: 2 * limits.membersMax }]);
});
