// Operator scenarios with real in-process nodes.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { nodeId } from '../../../src/base/index.ts';
import { getBoundAddress } from '../../../src/io/system/index.ts';
import { listenOnOwnPort } from '../../support/free-addresses.ts';
import { pickColumns, scale } from '../../support/scale.ts';
import { until } from '../../support/until.ts';
import { read, slots, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

/** Returns an address that is in use. */
async function takenAddress(): Promise<{ address: string; free: () => void }> {
  const server = createServer();
  await listenOnOwnPort(server);
  return { address: getBoundAddress(server), free: () => server.close() };
}

describe('a node without data and without an address to attach to', () => {
  test('bootstraps a cluster with six files at revisions 1 to 6 and itself in slot 0', async () => {
    const daemon = await nodes.start('a');
    const client = await nodes.client(daemon);
    const self = await client.self();
    expect(await slots(client)).toEqual([self]);
    const files: [number, string][] = [];
    for await (const { revision, path } of client.walk('/**', { revision: 6 })) {
      files.push([revision, path]);
    }
    expect(files.sort(([a], [b]) => a - b)).toEqual([
      [1, '/ctl/name'],
      [2, `/ctl/node/${self}/addr`],
      [3, `/ctl/node/${self}/hostname`],
      [4, `/ctl/node/${self}/version`],
      [5, '/ctl/cal/0'],
      [6, `/ctl/ns/test/${self}`],
    ]);
    expect(await read(client, `/ctl/node/${self}/addr`)).toBe(daemon.address);
    expect(await read(client, `/ctl/node/${self}/version`)).toBe('1.2.3');
  });

  test('keeps its id and data across a restart', async () => {
    const first = await nodes.start('a');
    const before = await nodes.client(first);
    const self = await before.self();
    const revision = await before.set('/kept', 'x', { ifAbsent: true });
    await first.stop();
    const second = await nodes.start('a');
    const after = await nodes.client(second);
    expect(await after.self()).toBe(self);
    expect(await after.get('/kept')).toMatchObject({ revision });
    expect(await after.revision()).toBeGreaterThanOrEqual(revision);
    // The node listens on a different port now and publishes it.
    const paths = [`/ctl/node/${self}/addr`, `/ctl/ns/test/${self}`];
    const published = async () => {
      const values = await Promise.all(paths.map((path) => read(after, path)));
      return values.every((address) => address === second.address);
    };
    await until(published, 'the new address is published');
  });
});

describe('a node that attaches', () => {
  test('joins as a spare and becomes a voter once a slot is free', async () => {
    const [first] = await nodes.voters(1);
    const second = await nodes.start('b', { attach: [first.address] });
    const client = await nodes.client(second);
    const self = await client.self();
    await until(
      async () => (await client.admin.members()).membership.learners.includes(nodeId(self)),
      'the node sees itself as a learner',
    );
    expect(await slots(client)).toHaveLength(1);
    await client.set('/ctl/cal/1', '', { ifAbsent: true });
    await until(async () => (await slots(client))[1] === self, 'the slot is held');
    expect((await client.admin.members()).membership.voters).toContain(self);
  });

  test('keeps its id after a restart, regardless of the attach address', async () => {
    const [first] = await nodes.voters(1);
    const attach = [first.address];
    const second = await nodes.start('b', { attach });
    const client = await nodes.client(second);
    const self = await client.self();
    // The data directory is empty until the first entries arrive.
    await client.revision();
    await second.stop();
    const again = await nodes.start('b', { attach: ['127.0.0.1:1'] });
    expect(await (await nodes.client(again)).self()).toBe(self);
  });

  test('fails if it bootstrapped its own cluster in an earlier start without --join @slow', async () => {
    const { address } = await nodes.start('a');
    await (await nodes.start('b')).stop();
    const again = await nodes.start('b', { attach: [address] });
    await expect(again.stopped).rejects.toMatchObject({
      code: 'ERR_WRONG_CLUSTER',
      message: expect.stringMatching(
        /b" belongs to cluster "test" with the id (?<own>[A-Z2-7]{16}), but (?!.*\k<own>).* with the id [A-Z2-7]{16}[.] .*: mv '.*b' '.*b[.]old'/,
      ),
    });
  });

  test('rejects a cluster with a different name and reports both names', async () => {
    const [first] = await nodes.voters(1);
    const attach = [first.address];
    await expect(nodes.start('b', { attach, clusterName: 'prod' })).rejects.toMatchObject({
      code: 'ERR_WRONG_CLUSTER',
      message: expect.stringMatching(/^Cannot attach to cluster "prod" .* cluster "test"/),
    });
    // The directory has never joined, so it takes the corrected name.
    await (await nodes.start('b', { attach })).stop();
    await expect(nodes.start('b', { attach, clusterName: 'prod' })).rejects.toThrow(
      'this data directory belongs to cluster "test"',
    );
  });

  test.each(
    pickColumns(
      [
        ['', 'no secret'],
        ['wrong', 'a wrong secret'],
        ['to read', 'the read-only secret'],
      ],
      1,
    ),
  )('fails with a message that the secrets must match if its secret is "%s" @slow', async (rw) => {
    const first = await nodes.start('a', { secrets: { rw: 'to write', ro: 'to read' } });
    const attach = [first.address];
    const secrets = { rw, ro: '' };
    await expect(nodes.start('b', { attach, secrets })).rejects.toMatchObject({
      code: 'ERR_ACCESS_DENIED',
      message: expect.stringContaining('DOOZERD_SECRET must be the same on all nodes'),
    });
  });
});

describe('startup errors', () => {
  test('rejects the parent of other data directories instead of bootstrapping a second cluster', async () => {
    await (await nodes.start('a')).stop();
    await expect(nodes.start('.')).rejects.toThrow(
      'it contains the data directories a: choose one of them, or an empty directory',
    );
  });

  test.each(['log/app.log', 'snapshots/one', 'state', 'state/one', 'replica/one', 'reserve'])(
    'rejects a directory that contains an unrelated %s, and leaves that file alone',
    async (name) => {
      const path = join(nodes.data('a'), name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, 'theirs');
      await expect(nodes.start('a')).rejects.toThrow(/choose (an empty|another data) directory/);
      expect(readFileSync(path, 'utf8')).toBe('theirs');
    },
  );

  test.each(['listen', 'web'] as const)(
    'creates no files if the %s port is in use',
    async (which) => {
      const { address, free } = await takenAddress();
      await expect(
        nodes.start('a', { [which]: address, isWebAddressExplicit: true }),
      ).rejects.toMatchObject({
        code: 'ERR_ADDRESS_IN_USE',
        message: `Cannot listen on "${address}": the address is in use`,
      });
      expect(existsSync(nodes.data('a'))).toBe(false);
      free();
    },
  );

  test('rejects the same address for the node and the web view', async () => {
    const { address, free } = await takenAddress();
    free();
    await expect(
      nodes.start('a', { listen: address, web: address, isWebAddressExplicit: true }),
    ).rejects.toMatchObject({ code: 'ERR_ADDRESS_IN_USE' });
  });

  test('rejects a data directory that is locked', async () => {
    await nodes.start('a');
    await expect(nodes.start('a')).rejects.toMatchObject({
      code: 'ERR_LOCKED',
      message: expect.stringContaining(`"${nodes.data('a')}": process ${process.pid} holds it`),
    });
  });

  test('rejects a data directory of another cluster', async () => {
    await (await nodes.start('a')).stop();
    await expect(nodes.start('a', { clusterName: 'prod' })).rejects.toMatchObject({
      code: 'ERR_WRONG_CLUSTER',
      message: `Data directory "${nodes.data('a')}": Cannot start as cluster "prod": this data directory belongs to cluster "test"; start with --cluster test, or with another directory`,
    });
  });

  test('rejects a data directory with a damaged identity', async () => {
    await (await nodes.start('a')).stop();
    truncateSync(join(nodes.data('a'), 'node'), 10);
    await expect(nodes.start('a')).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
      message: expect.stringContaining(nodes.data('a')),
    });
    // No lock is left behind to block inspection.
    expect(readdirSync(nodes.data('a'))).not.toContain('lock');
  });
});

describe('stopping a node', () => {
  // Node 0 is the leader.
  test.each([0, 1, 2].slice(0, scale(3, 1)))(
    'does not disturb the clients of a three-node cluster: node %i @slow',
    async (which) => {
      const daemons = await nodes.voters(3);
      const writers = await Promise.all(
        [0, 1, 2].map(async (i) => {
          const client = await nodes.client(daemons[i]);
          await client.admin.members();
          return client;
        }),
      );
      let isOver = false;
      const written = writers.map(async (client, i) => {
        let count = 0;
        // Every write must succeed, so any error fails the test.
        for (; !isOver || count < 20; count++) await client.set(`/w/${i}`, String(count));
        return count;
      });
      await until(async () => (await read(writers[0], '/w/2')) !== null, 'writes are under way');
      const stopped = daemons[which];
      await stopped.stop();
      await stopped.stopped;
      isOver = true;
      const counts = await Promise.all(written);
      const rest = await nodes.client(...daemons.filter((daemon) => daemon !== stopped));
      for (const [i, count] of counts.entries()) {
        expect(await read(rest, `/w/${i}`)).toBe(String(count - 1));
      }
    },
  );

  test('removes an in-memory voter or spare from the cluster first', async () => {
    const [first] = await nodes.voters(1);
    const attach = [first.address];
    const client = await nodes.client(first);
    const voter = await nodes.start('b', { attach, dataDirectory: null });
    await client.set('/ctl/cal/1', '', { ifAbsent: true });
    await until(async () => (await slots(client))[1] !== '', 'the node is a voter');
    const spare = await nodes.start('c', { attach, dataDirectory: null });
    const members = async () => [...(await client.admin.members()).membership.addresses.values()];
    expect(await members()).toHaveLength(3);
    // The spare may not know the members yet.
    await spare.stop();
    expect(await members()).toEqual([first.address, voter.address]);
    await voter.stop();
    expect(await members()).toEqual([first.address]);
    expect(await slots(client)).toEqual([await client.self(), '']);
  });

  test('is idempotent', async () => {
    const daemon = await nodes.start('a');
    await Promise.all([daemon.stop(), daemon.stop()]);
    await daemon.stopped;
  });
});

test('a removed node sets its data aside and rejoins as a spare under a new id', async () => {
  const [first] = await nodes.voters(1);
  const second = await nodes.start('b', { attach: [first.address] });
  const client = await nodes.client(first);
  const old = await (await nodes.client(second)).self();
  await client.admin.changeMembership({ kind: 'remove', id: nodeId(old) }, null);
  const learners = async () => (await client.admin.members()).membership.learners;
  await until(async () => (await learners()).some((id) => id !== old), 'the node has rejoined');
  expect(await learners()).toHaveLength(1);
  expect(await learners()).not.toContain(old);
  expect(readdirSync(`${nodes.data('b')}/aside/1`).join()).toMatch(/continued|redundant/);
  await until(async () => {
    const again = await nodes.client(second);
    return (await again.self()) !== old;
  }, 'the node responds under its new id');
});

test('a removed node that cannot reach its cluster can still be stopped @slow', async () => {
  const [first] = await nodes.voters(1);
  const second = await nodes.start('b', { attach: [first.address] });
  const client = await nodes.client(first);
  await client.admin.changeMembership(
    { kind: 'remove', id: nodeId(await (await nodes.client(second)).self()) },
    null,
  );
  const note = join(nodes.data('b'), 'rejoin');
  await until(async () => existsSync(note), 'the rejoin note exists');
  await first.stop();
  await second.stop();
  await second.stopped;
});
