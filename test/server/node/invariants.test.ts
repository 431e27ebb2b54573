import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { BootHistory } from '../../../src/server/node/reverts/boot-history.ts';

test('N6: the boot history refuses to save a heartbeat count lower than the saved one', async () => {
  const start = { boot: 1, nonce: 'N'.repeat(16), beats: 0 };
  const errors: unknown[] = [];
  const store = {
    loadedHistory: { ownStarts: [start], latestStartByPeer: new Map() },
    save: expect.unreachable,
  };
  const history = new BootHistory(store as never, (error) => errors.push(error));
  history.saveHeartbeatIfDue(0, true, () => {});
  history.saveHeartbeatIfDue(limits.startHeartbeatMs, true, () => {});
  start.beats = 5;
  await history.stop();
  expect(String(errors)).toContain('N6: ');
});
