import { expect, test } from 'vitest';
import { latestRelease } from '../../../firedrills/support/released.ts';
import { noBytes } from '../../../src/base/index.ts';
import { newestVersion, previousReleaseVersion } from '../../../src/core/tree/index.ts';
import { encodePeerHello, type PeerHello } from '../../../src/protocol/index.ts';
import { checkHellos } from '../../../src/server/peer/hello.ts';
import { createHello, PeerLink } from '../../../src/server/peer/index.ts';
import { idOf } from '../../core/tree/driver.ts';
import { FakeClock } from '../../support/fake-clock.ts';

const helloAt = (behaviourVersion: number): PeerHello => {
  const [nodeId, boot] = [idOf('A'), 1 as never];
  const of = { nodeId, boot, address: 'a:1', clusterName: 'test', lineage: () => null };
  return createHello({ ...of, behaviourVersion: () => behaviourVersion }, noBytes);
};
const peer: PeerHello = { ...helloAt(newestVersion), nodeId: idOf('B'), address: 'b:1' };

test('accepts the previous release at every behaviour version that it has', () => {
  const previous = { ...peer, version: 12, oldestVersion: 11 };
  for (let version = 0; version <= latestRelease.behaviourVersion; version++)
    expect(checkHellos(helloAt(version), previous)).toBeNull();
  expect(previousReleaseVersion).toBe(latestRelease.behaviourVersion);
});

test('tells the operator of an older peer what to do, within the size of a close reason', () => {
  const reason = checkHellos(helloAt(2), { ...peer, version: 11, oldestVersion: 10 });
  expect(reason).toBe(
    `version: node ${peer.nodeId} is too old; upgrade it to 0.11.0 first, or stop all nodes and upgrade them together`,
  );
  expect(reason.length).toBeLessThanOrEqual(123);
});

test('rejects a later peer that needs a later version, and names both ranges', () => {
  const later = { ...peer, version: 15, oldestVersion: 14 };
  expect(checkHellos(helloAt(8), later)).toContain('peer speaks 14 to 15, this node 12 to 13');
});

test('closes an existing link to an older release when the behaviour version is raised', () => {
  const closed: string[] = [];
  let oldestVersion = 12;
  const link = new PeerLink({
    clock: new FakeClock(),
    createHello: () => ({ ...helloAt(newestVersion), version: 13, oldestVersion }),
    provers: [],
    onWrongProof: () => 0,
    isOutbound: false,
    checkHello: () => null,
    wire: {
      isOpen: true,
      unsentBytes: 0,
      send: () => {},
      ping: () => {},
      close: (_, reason) => closed.push(reason),
      destroy: () => {},
    },
    events: {
      createStartReport: () => noBytes,
      onStartReport: () => null,
      onUp: () => {},
      onFrame: () => {},
      onDown: () => {},
    },
  });
  link.onMessage(encodePeerHello({ ...peer, version: 12 }));
  link.onMessage(noBytes);
  expect(link.isUp).toBe(true);
  link.checkLiveness();
  expect(closed).toEqual([]);
  oldestVersion = 13;
  link.checkLiveness();
  expect(closed).toEqual([expect.stringContaining('upgrade the older node')]);
});
