import { expect, test } from 'vitest';
import { noBytes } from '../../../src/base/index.ts';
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
/** The hello that nodes of release 0.1.0 send. */
const released: PeerHello = {
  ...helloAt(2),
  ...{ nodeId: idOf('B'), address: 'b:1', version: 3, oldestVersion: 2 },
};

test('both ends reject a link if one release does not support the behaviour version of the cluster', () => {
  expect(checkHellos(helloAt(2), released)).toBeNull();
  const reason = 'version: peer speaks 2 to 3, this node 4 to 10; upgrade the older node';
  expect(checkHellos(helloAt(3), released)).toContain(reason);
  expect(checkHellos(released, helloAt(3))).toContain('peer speaks 4 to 10, this node 2 to 3');
});

test('a node of release 0.2.0 is accepted as a peer until the cluster moves to behaviour version 4', () => {
  const previous = { ...released, version: 4, oldestVersion: 4 };
  expect(checkHellos(helloAt(3), previous)).toBeNull();
  expect(checkHellos(helloAt(4), previous)).toContain('peer speaks 4 to 4, this node 5 to 10');
});

test('a node of release 0.3.0 is accepted as a peer until the cluster moves to behaviour version 5', () => {
  const previous = { ...released, version: 5, oldestVersion: 5 };
  expect(checkHellos(helloAt(4), previous)).toBeNull();
  expect(checkHellos(helloAt(5), previous)).toContain('peer speaks 5 to 5, this node 6 to 10');
});

test('a node of release 0.4.0 is accepted as a peer until the cluster moves to behaviour version 6', () => {
  const previous = { ...released, version: 6, oldestVersion: 6 };
  expect(checkHellos(helloAt(5), previous)).toBeNull();
  expect(checkHellos(helloAt(6), previous)).toContain('peer speaks 6 to 6, this node 7 to 10');
});

test('a node of release 0.5.0 is accepted as a peer until the cluster moves to behaviour version 7', () => {
  const previous = { ...released, version: 7, oldestVersion: 7 };
  expect(checkHellos(helloAt(6), previous)).toBeNull();
  expect(checkHellos(helloAt(7), previous)).toContain('peer speaks 7 to 7, this node 8 to 10');
});

test('a node of release 0.6.0 is accepted as a peer until the cluster moves to behaviour version 8', () => {
  const previous = { ...released, version: 8, oldestVersion: 8 };
  expect(checkHellos(helloAt(7), previous)).toBeNull();
  expect(checkHellos(helloAt(8), previous)).toContain('peer speaks 8 to 8, this node 9 to 10');
});

test('closes an existing link to an older release when the behaviour version is raised', () => {
  const closed: string[] = [];
  let behaviourVersion = 2;
  const link = new PeerLink({
    clock: new FakeClock(),
    createHello: () => helloAt(behaviourVersion),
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
  link.onMessage(encodePeerHello(released));
  link.onMessage(noBytes);
  expect(link.isUp).toBe(true);
  link.checkLiveness();
  expect(closed).toEqual([]);
  behaviourVersion = 3;
  link.checkLiveness();
  expect(closed).toEqual([expect.stringContaining('upgrade the older node')]);
});
