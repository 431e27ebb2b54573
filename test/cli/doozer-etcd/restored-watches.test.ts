import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { etcdVersion, startEtcd } from '../../support/etcd-process.ts';
import { grpc, lacks, nodes, start, stopAll } from './support.ts';

afterEach(stopAll);

const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });

async function readEventsAt(client, startRevision: number) {
  const createRequest = { key: '\0', rangeEnd: '\0', startRevision, prevKv: true };
  const watch = client.stream('watch').send({ createRequest });
  await watch.next();
  // A node that lacks the events then sends this one, instead of nothing.
  await client.put('later', '');
  const { events } = await watch.next();
  return events
    .filter(({ kv }) => kv.modRevision === startRevision)
    .map(({ type, kv, prevKv }) => ({ type, kv, previous: prevKv?.value }));
}

test.for([
  ['an overwritten large value', (client) => client.put('large', 'b'.repeat(5000))],
  ['a deletion', (client) => client.call('deleteRange', { key: 'large' })],
  ['the end of a lease', (client) => client.call('leaseRevoke', { id: 7n })],
])('a watch at the revision of a restored snapshot gets %s', async ([, write], { skip }) => {
  skip(etcdVersion === null, 'needs etcd');
  const { address, stop } = await startEtcd();
  onTestFinished(stop);
  const source = await enableAuth(grpc({ etcdAddress: address }));
  await source.call('leaseGrant', { id: 7n, ttl: 900 });
  await source.put('large', 'a'.repeat(5000));
  await source.put('leased', 'v', 7n);
  const { revision } = (await write(source)).header;
  const everything = { key: '\0', rangeEnd: '\0', revision };
  const { kvs } = await source.call('range', everything);
  await run('etcdctl', '--user=root:root-pw', `--endpoints=${address}`, 'snapshot', 'save', 'db');
  const expected = await readEventsAt(source, revision);
  expect(expected).toHaveLength(1);

  await run(lacks('etcdutl') ? 'etcdctl' : 'etcdutl', 'snapshot', 'restore', 'db', '--data-dir=a');
  for (const writesBefore of [0, 1]) {
    const node = await start('a');
    const client = await grpc(node).logIn('root', 'root-pw');
    const header = { revision: revision + writesBefore };
    expect(await client.call('range', everything)).toMatchObject({ header, kvs });
    expect(await readEventsAt(client, revision)).toEqual(expected);
    await node.stop();
  }
});
