// Tests peer links over TLS: which nodes are accepted, and what is logged for the others.

import { createServer as createTlsServer } from 'node:https';
import { expect, test } from 'vitest';
import { Alarms } from '../../../../src/core/health/index.ts';
import { Certificates, createClientTlsLoader } from '../../../../src/io/tls/index.ts';
import type { PeerTransportOptions } from '../../../../src/server/peer/websocket/index.ts';
import { pemFiles } from '../../../support/certificates.ts';
import { until } from '../../../support/until.ts';
import { frameOf, listLogger, nodeA, nodeB, peersOf, realClock, TestPeer } from './support.ts';

/** Starts a node with this certificate and CA, or with plain TCP if `name` is `null`. */
async function startTlsPeer(
  id: TestPeer['id'],
  name: string | null,
  ca: string | undefined,
  options: Partial<PeerTransportOptions> = {},
): Promise<TestPeer> {
  const usual = { address: '127.0.0.1:1', ...options };
  const made = name === null ? new TestPeer(id, usual) : secured(id, name, ca, usual);
  return made.start();
}

function secured(
  id: TestPeer['id'],
  name: string,
  ca: string | undefined,
  options: Partial<PeerTransportOptions>,
): TestPeer {
  const certificates = new Certificates({
    files: pemFiles(name, ca),
    address: `${name === 'elsewhere' ? 'elsewhere.example' : '127.0.0.1'}:1`,
    clock: realClock,
    logger: listLogger([]),
    alarms: new Alarms(),
  });
  return new TestPeer(id, { ...options, tls: certificates }, (answer) =>
    createTlsServer(certificates.serverOptions(), answer),
  );
}

test('nodes with certificates from the same CA connect in both directions and exchange frames', async () => {
  const a = await startTlsPeer(nodeA, 'node', 'ca', { secret: 's' });
  const b = await startTlsPeer(nodeB, 'node-b', 'ca', { secret: 's' });
  for (const each of [a, b]) each.links.setPeers(peersOf(a, b));
  await until(() => a.links.connectedPeers().length === 1 && b.links.connectedPeers().length === 1);
  a.links.send(nodeB, frameOf(7));
  await until(() => b.numbers.includes(7));
});

test('without a CA, nodes trust only the certificate that they share', async () => {
  const a = await startTlsPeer(nodeA, 'alone', undefined);
  const b = await startTlsPeer(nodeB, 'alone', undefined);
  a.links.setPeers(peersOf(b));
  await until(() => a.links.connectedPeers().length === 1);
  const other = await startTlsPeer(nodeA, 'node', undefined);
  other.links.setPeers(peersOf(b));
  await until(() => other.closed.length > 0);
  expect(other.log[0]).toContain('its certificate is not signed by a trusted CA');
});

// Columns: label, the dialler's certificate and CA, the listener's certificate and CA, and the log
// line of each.
test.each<[string, string | null, string, string, string, RegExp, RegExp | null]>([
  [
    'with a certificate from another CA',
    'node2',
    'both-cas',
    'node',
    'ca',
    /certificate: peer certificate is not signed/,
    /certificate: peer certificate is not signed/,
  ],
  [
    'that trusts another CA',
    'node',
    'both-cas',
    'node2',
    'ca2',
    /certificate: peer certificate is not signed/,
    /not signed/,
  ],
  ['without TLS', null, 'ca', 'node', 'ca', /hang up|closed|disconnected/, null],
  [
    'with a certificate for another address',
    'elsewhere',
    'ca',
    'node',
    'ca',
    /certificate: peer claims the address 127\.0\.0\.1:1, but its certificate is for IP Address:192\.0\.2\.1/,
    /peer claims the address/,
  ],
])(
  'rejects a node %s and logs the reason',
  async (_, mine, myCa, theirs, theirCa, diallerLog, listenerLog) => {
    const a = await startTlsPeer(nodeA, mine, myCa);
    const b = await startTlsPeer(nodeB, theirs, theirCa);
    a.links.setPeers(peersOf(b));
    await until(() => a.closed.length > 0 && (listenerLog === null || b.log.length > 0));
    expect(a.log[0]).toMatch(diallerLog);
    if (listenerLog !== null) expect(b.log[0]).toMatch(listenerLog);
    expect([...a.links.connectedPeers(), ...b.links.connectedPeers()]).toEqual([]);
  },
);

test('rejects a client certificate on a peer link, even from the right CA', async () => {
  const b = await startTlsPeer(nodeB, 'node', 'ca');
  const client = await startTlsPeer(nodeA, null, undefined, {
    tls: { getDialCertificates: createClientTlsLoader(pemFiles('client', 'ca')), isMutual: false },
  });
  client.links.setPeers(peersOf(b));
  await until(() => b.log.length > 0 && client.closed.length > 0);
  expect(b.log[0]).toContain('certificate: peer certificate is for clients only');
  expect(client.log[0]).toContain('403 certificate: peer certificate is for clients only');
});

test('rejects a listener whose certificate is for another address', async () => {
  const a = await startTlsPeer(nodeA, 'node', 'ca');
  const b = await startTlsPeer(nodeB, 'elsewhere', 'ca');
  a.links.setPeers(peersOf(b));
  await until(() => a.closed.length > 0);
  expect(a.log[0]).toContain('its certificate is for IP Address:192.0.2.1, DNS:elsewhere.example');
});
