import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, expect, test } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { chooseOwnUrl } from '../../../src/cli/doozer-etcd/own-url.ts';
import { hasPrograms } from '../../support/programs.ts';
import { grpc, lacks, nodes, start, startPair, stopAll } from './support.ts';

afterEach(stopAll);

const listMembers = async (node) =>
  (await grpc(node).call('memberList', { linearizable: true })).members;

test.each([
  ['no flags', '0.0.0.0:1', undefined, {}, '10.0.0.1:1'],
  ['no flags behind a NAT', '192.168.0.1:2', undefined, {}, '10.0.0.1:1'],
  ['a changed flag', '0.0.0.0:1', 'new:1', {}, 'new:1'],
  ['an old flag', '10.0.0.2:1', '10.0.0.1:1', { listedAddresses: ['10.0.0.2:1'] }, '10.0.0.2:1'],
  ['a mistyped update', '0.0.0.0:1', undefined, { listedAddresses: ['typo:1'] }, '10.0.0.1:1'],
  ['a sole member on a new port', '10.0.0.1:2', undefined, { hasPeers: false }, '10.0.0.1:2'],
])('the address at a restart with %s', (_, listen, flag, changes, expected) => {
  const recorded = { address: '10.0.0.1:1', listedAddresses: [], hasPeers: true, ...changes };
  const url = chooseOwnUrl(
    { flagValue() {} },
    { address: listen },
    flag && { address: flag },
    recorded,
  );
  expect(url.address).toBe(expected);
});

test('members with old flags or none find each other after all were updated @slow', async () => {
  const pair = await startPair('http', { 'election-timeout': '500' });
  const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  for (const { id, name } of await listMembers(pair[0]))
    await grpc(pair[0]).call('memberUpdate', { id, peerUrls: [urls[name === 'a' ? 0 : 1]] });
  await listMembers(pair[1]);
  await Promise.all(pair.map((node) => node.stop(true)));
  const moved = await Promise.all([
    start('a', {
      'listen-peer-urls': urls[0],
      'initial-advertise-peer-urls': `http://${pair[0].address}`,
    }),
    start('b', { 'listen-peer-urls': urls[1] }),
  ]);
  expect(moved.map(({ address }) => `http://${address}`)).toEqual(urls);
  await grpc(moved[0]).put('k', 'v');
  expect(await grpc(moved[1]).get('k')).toBe('v');
});

test.runIf(hasPrograms('etcdctl'))(
  'restored members take their addresses from the restore',
  async () => {
    const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });
    await run('etcdctl', '--endpoints', (await start('old')).etcdAddress, 'snapshot', 'save', 'db');
    const ports = await freePorts(2);
    const cluster = ports.map((port) => `${port}=http://localhost:${port}`).join();
    const restore = async (port) => {
      const flags = `--name=${port} --data-dir=${port} --initial-cluster=${cluster} --initial-advertise-peer-urls=http://localhost:${port}`;
      await run(
        lacks('etcdutl') ? 'etcdctl' : 'etcdutl',
        'snapshot',
        'restore',
        'db',
        ...flags.split(' '),
      );
      return (await start(`${port}`, { 'listen-peer-urls': `http://127.0.0.1:${port}` })).address;
    };
    expect(await Promise.all(ports.map(restore))).toEqual(ports.map((port) => `localhost:${port}`));
  },
);
