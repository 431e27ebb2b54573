import { expect, test } from 'vitest';
import { limits, nodeId } from '../../../src/base/index.ts';
import { BootHistory } from '../../../src/server/node/integrity/boot-history.ts';
import { StartupConfirmation } from '../../../src/server/node/integrity/startup-confirmation.ts';

test('N5: a node on an outdated copy of its data directory cannot become active', () => {
  const confirmation = new StartupConfirmation(nodeId('A'.repeat(16)), true);
  confirmation.markDataOutdated(false);
  expect(() => confirmation.tryActivate(0, true, [])).toThrow('N5: ');
});

test('detecting an outdated data directory a second time does not reset the isUnconfirmed and isOverruled flags', () => {
  const confirmation = new StartupConfirmation(nodeId('A'.repeat(16)), true);
  const isNew = [false, true, false].map((isOverruled) =>
    confirmation.markDataOutdated(isOverruled),
  );
  expect(isNew).toEqual([true, false, false]);
  expect([confirmation.isUnconfirmed, confirmation.isOverruled]).toEqual([true, true]);
});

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
