import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { startEtcd } from '../../support/etcd-process.ts';
import { hasPrograms } from '../../support/programs.ts';
import { pickColumns, pickShare } from '../../support/scale.ts';
import { grpc, lacks, nodes, start, stopAll } from './support.ts';

afterEach(stopAll);

const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });
const everything = { key: '\0', rangeEnd: '\0' };

async function startSourceEtcd() {
  const { address, stop } = await startEtcd();
  onTestFinished(stop);
  return { etcdAddress: address };
}

const save = ({ etcdAddress }, ...flags) =>
  run('etcdctl', ...flags, `--endpoints=${etcdAddress}`, 'snapshot', 'save', 'db');
const restore = () =>
  run(lacks('etcdutl') ? 'etcdctl' : 'etcdutl', 'snapshot', 'restore', 'db', '--data-dir=a');

async function readEventsAt(client, startRevision: number) {
  const createRequest = { ...everything, startRevision, prevKv: true };
  const watch = client.stream('watch').send({ createRequest });
  await watch.next();
  // A node that lacks the events then sends this one, instead of nothing.
  await client.put('later', '');
  const { events } = await watch.next();
  return events
    .filter(({ kv }) => kv.modRevision === startRevision)
    .map(({ type, kv, prevKv }) => ({ type, kv, previous: prevKv?.value }));
}

const withoutPrevious = (events) => events.map((event) => ({ ...event, previous: undefined }));

describe.runIf(hasPrograms('etcd', 'etcdctl'))(
  'a watch at the revision of a restored snapshot',
  () => {
    test.for(
      pickColumns(
        [
          ['an overwritten large value', (client) => client.put('large', 'b'.repeat(5000))],
          ['a deletion', (client) => client.call('deleteRange', { key: 'large' })],
          ['the end of a lease', (client) => client.call('leaseRevoke', { id: 7n })],
        ],
        0,
      ),
    )('gets %s', async ([, write]) => {
      const etcd = await startSourceEtcd();
      const source = await enableAuth(grpc(etcd));
      await source.call('leaseGrant', { id: 7n, ttl: 900 });
      await source.put('large', 'a'.repeat(5000));
      await source.put('leased', 'v', 7n);
      const { revision } = (await write(source)).header;
      const { kvs } = await source.call('range', { ...everything, revision });
      await save(etcd, '--user=root:root-pw');
      const expected = await readEventsAt(source, revision);
      expect(expected).toHaveLength(1);

      await restore();
      for (const writesBefore of [0, 1]) {
        const node = await start('a');
        const client = await grpc(node).logIn('root', 'root-pw');
        const header = { revision: revision + writesBefore };
        const range = await client.call('range', { ...everything, revision });
        expect(range).toMatchObject({ header, kvs });
        expect(await readEventsAt(client, revision)).toEqual(expected);
        await node.stop();
      }
    });

    const put = (key: string) => ({ requestPut: { key, value: Uint8Array.of(1) } });
    const deleteOld = { requestDeleteRange: { key: 'old' } };
    test.for(
      pickShare(
        [
          // Before 3.5.16, a compaction also removed the deletions of its own revision.
          ['etcd was compacted there', startSourceEtcd, 1, [put('a'), put('b')], true],
          ['the replaced values are large', startSourceEtcd, 1e6, [put('a'), deleteOld], false],
          ['doozer saved it', () => start('source'), 1, [put('a'), put('b'), deleteOld], false],
          ['doozer saved it after a deletion', () => start('source'), 1, [deleteOld], false],
        ],
        2,
      ),
    )(
      'gets the events without previous values if %s',
      async ([, startSource, valueLength, success, compacts]) => {
        const server = await startSource();
        const source = grpc(server);
        for (const key of ['a', 'old']) await source.put(key, 'x'.repeat(valueLength));
        const { revision } = (await source.call('txn', { success })).header;
        if (compacts) await source.call('compact', { revision, physical: true });
        const { kvs } = await source.call('range', everything);
        await save(server);
        const expected = withoutPrevious(await readEventsAt(source, revision));
        expect(expected).toHaveLength(success.length);

        await restore();
        for (const writesBefore of [0, 1]) {
          const node = await start('a');
          const client = grpc(node);
          const header = { revision: revision + writesBefore };
          const readAt = (at: number) => client.call('range', { ...everything, revision: at });
          expect(await readAt(revision)).toMatchObject({ header, kvs });
          await expect(readAt(revision - 1)).rejects.toThrow('compacted');
          expect(await readEventsAt(client, revision)).toEqual(expected);
          await node.stop();
        }
      },
    );

    async function restoreAfterDeleting(count: number, keyLength: number) {
      const etcd = await startSourceEtcd();
      const source = grpc(etcd);
      const puts = Array.from({ length: count }, (_, i) => put(`${i}`.padStart(keyLength, 'k')));
      while (puts.length > 0) await source.call('txn', { success: puts.splice(0, 128) });
      const { revision } = (await source.call('deleteRange', everything)).header;
      await save(etcd);
      await restore();
      return { revision, client: grpc(await start('a')) };
    }

    test('gets 20,000 deletions', async () => {
      const { client, revision } = await restoreAfterDeleting(20_000, 100);
      expect((await client.call('range', everything)).header.revision).toBe(revision);
      const events = await readEventsAt(client, revision);
      expect(new Set(events.map(({ kv }) => kv.key)).size).toBe(20_000);
      expect(events.filter(({ previous }) => previous !== undefined)).toEqual([]);
    });

    test.for(
      pickColumns(
        [
          ['a deleted key is too long', 1, 100_000],
          ['the changes exceed 20,000', 20_001, 100],
          ['the changes exceed 20 MiB', 5500, 4000],
        ],
        0,
      ),
    )('ends as compacted if %s', async ([, count, keyLength]) => {
      const { client, revision } = await restoreAfterDeleting(count, keyLength);
      const createRequest = { ...everything, startRevision: revision };
      const watch = client.stream('watch').send({ createRequest });
      await watch.next();
      expect(await watch.next()).toMatchObject({ canceled: true, compactRevision: revision + 1 });
    });
  },
);
