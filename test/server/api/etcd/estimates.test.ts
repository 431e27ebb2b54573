// @slow
// Compares the account with the heap, for each kind of thing that a gRPC client can make a node hold.
import { test } from 'vitest';
import { expectEstimate } from '../../../support/heap.ts';
import { pickShare } from '../../../support/scale.ts';
import { FakeEtcd } from './fake-server.ts';
import { RawClient } from './grpc/support.ts';

const key = '/0/0';
const all = { key: '/', rangeEnd: '0' };

function fill({ fake }) {
  for (let i = 0; i < 40; i++)
    fake.write(Object.fromEntries(Array.from({ length: 100 }, (_, j) => [`/${i}/${j}`, 'v'])));
}

const exhaust =
  (stage) =>
  ({ fake }) =>
    fake.server.memory.open(null)[stage].charge(2 ** 30);
const holdNode = ({ fake }) => Object.assign(fake.node, { holdsWrites: true, holdsReads: true });
const call =
  (name, request) =>
  ({ client }) =>
    client.open(name, request);
const watchKey = (i) => ({ createRequest: { key: `/key/${i}`, progressNotify: true } });
const operations = Array(50).fill({ requestRange: { key } });
const blocked = [fill, exhaust('responses')];

// Unless a case sets `window`, the client reads nothing.
const cases = {
  'a call that waits for admission': {
    count: 1000,
    before: [exhaust('requests'), holdNode],
    create: call('put', { key }),
  },
  'a pending put': { count: 1000, before: [holdNode], create: call('put', { key }) },
  'an unread response': { count: 3000, create: call('range', { key }) },
  'a get that waits to respond': { count: 1000, before: blocked, create: call('range', { key }) },
  'a transaction that waits to respond': {
    count: 100,
    before: blocked,
    create: call('txn', { success: operations }),
  },
  'a list': { count: 30, before: blocked, create: call('range', all) },
  'a list of keys': {
    count: 8,
    before: blocked,
    create: call('range', { ...all, keysOnly: true }),
  },
  'a keep-alive stream': { count: 600, window: 1000, create: call('leaseKeepAlive', { id: 1n }) },
  'a watch stream': {
    count: 400,
    window: 1000,
    create: ({ client }, i) => client.open('watch', watchKey(i)),
  },
  'a watch': {
    count: 1500,
    window: 2 ** 30,
    before: [call('watch')],
    create: ({ client }, i) => client.send(1, 'watch', watchKey(i)),
  },
  'a watch whose events wait': {
    count: 40,
    window: 1000,
    before: blocked,
    create: call('watch', { createRequest: { ...all, startRevision: 1 } }),
  },
  'the unread messages of a stream': {
    count: 8,
    create: ({ client }) => {
      const id = client.open('watch', watchKey(0));
      for (let i = 0; i < 1000; i++) client.send(id, 'watch', { progressRequest: {} });
    },
  },
  'unanswered renewals': {
    count: 20,
    slack: 10,
    before: [holdNode],
    create: ({ client }) => {
      const id = client.open('leaseKeepAlive');
      for (let i = 0n; i < 1000n; i++) client.send(id, 'leaseKeepAlive', { id: i });
    },
  },
  'an observer': { count: 400, create: call('observe', { name: 'election' }) },
  'a pending lock': {
    count: 400,
    before: [holdNode],
    create: call('lock', { name: 'lock', lease: 1n }),
  },
};

test.each(pickShare(Object.entries(cases), 3))(
  'the estimate covers %s',
  async (_, { count, before = [], create, window = 0, slack = 5 }) => {
    const fake = new FakeEtcd();
    const client = new RawClient(fake, window);
    client.frames = null;
    for (const prepare of before) prepare({ fake, client });
    let created = 0;
    await expectEstimate({
      count,
      slack,
      getEstimatedBytes: () => fake.server.memory.usedBytes,
      create: async (more) => {
        for (let i = 0; i < more; i++) create({ client }, created++);
        await fake.clock.quiet();
      },
    });
    client.transport.onClosed();
  },
);
