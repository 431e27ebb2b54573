import { describe, expect, test } from 'vitest';
import { bootNumber } from '../../src/base/index.ts';
import type { ServerHello } from '../../src/protocol/native/index.ts';
import {
  decodeClientHello,
  decodeServerHello,
  encodeRequests,
  encodeServerHello,
  nativeProtocol,
} from '../../src/protocol/native/index.ts';
import { captureError, cluster, nodeA, nodeB, packed } from './support.ts';

describe('native hellos', () => {
  const welcome: ServerHello = {
    kind: 'welcome',
    version: nativeProtocol.newest,
    clusterName: 'local',
    clusterId: cluster,
    epoch: 1,
    epochId: '',
    behaviourVersion: 8,
    revision: 5,
    nodeId: nodeA,
    boot: bootNumber(2),
    leaderAddress: 'a:1',
    members: [
      { id: nodeA, address: 'a:1' },
      { id: nodeB, address: 'b:1' },
    ],
  };

  test("decodes a newer client's hello, so that the node can reply with its own version", () => {
    const later = packed([
      'doozer',
      nativeProtocol.newest + 1,
      'local',
      '',
      'x',
      'web-1 41',
      'more',
    ]);
    expect(decodeClientHello(later)).toMatchObject({
      version: nativeProtocol.newest + 1,
      clusterName: 'local',
    });
    const present = packed(['doozer', nativeProtocol.newest, 'local', '', 'x', 'web-1 41', 'more']);
    expect(captureError(() => decodeClientHello(present))).toContain('a list has 1 extra values');
  });

  test('rejects a welcome with an unsupported version, naming both versions', () => {
    const hello = encodeServerHello({ ...welcome, version: nativeProtocol.newest + 1 });
    expect(captureError(() => decodeServerHello(hello))).toBe(
      'ERR_BAD_FRAME Unsupported native protocol version 20: this client supports up to 19',
    );
  });

  test('says what to do about a node that is too old', () => {
    const hello = encodeServerHello({ ...welcome, version: 17 });
    expect(captureError(() => decodeServerHello(hello))).toMatch(/too old.*to 0\.11\.0 first/);
  });

  test('rejects a message that is not a hello', () => {
    expect(captureError(() => decodeClientHello(packed(['other', 1, null, '', ''])))).toContain(
      'it does not begin with "doozer"',
    );
    expect(
      captureError(() => decodeServerHello(encodeRequests([{ kind: 'ping', tag: 1 }]))),
    ).toContain('ERR_BAD_FRAME');
    expect(captureError(() => decodeServerHello(packed(['doozer', 3, 4])))).toContain(
      'unknown kind 3',
    );
  });
});
