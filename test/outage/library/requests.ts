// The rows of calls that end after one request, or a few.
import assert from 'node:assert/strict';
import { count, create, del, get, put, when } from '../../../src/client/index.ts';
import {
  hasFiles,
  type LibraryRow,
  querying,
  reading,
  repeat,
  stored,
  toldBy,
  writing,
} from './tools.ts';

const lacksQueue = (call: Promise<unknown>) =>
  call.catch((error) => error.code === 'ERR_NO_ENTRY' || Promise.reject(error));

const reads = {
  'Namespace.get': (client, options) => client.get(stored.file, options),
  'Namespace.getJson': (client, options) => client.getJson(stored.file, options),
  'Namespace.read': async (client, options) => (await client.read(stored.file, options)).file,
  'Namespace.stat': (client, options) => client.stat(stored.file, options),
  'Namespace.list': async (client, options) =>
    (await client.list(stored.directory, options).next()).value,
  'Namespace.walk Listing.toArray': async (client, options) =>
    (await client.walk(`${stored.directory}/*`, options).toArray()).length,
  'Namespace.namespace': (client, options) =>
    client.namespace(stored.directory).get('/file', options),
};

const readRows = Object.entries(reads).flatMap(([name, read]) => [
  [name, reading((client) => read(client, {}))],
  [`${name} (local)`, reading((client) => read(client, { local: true }), true)],
]);

const setFile = (client, path) => client.set(path, '1');
const isGone = async (observer, path) => !(await hasFiles(observer, path));
const grantWithFile = async (client, path) => {
  const lease = await client.grant(600_000);
  await client.set(path, '1', { lease });
  return lease;
};
const takeLock = (client, path) => client.lock(path, { lengthMs: 600_000 });
const takeLeadership = (client, path) => client.campaign(path, 'old', { lengthMs: 600_000 });
const nodeId = 'AAAAAAAAAAAAAAAA';

const takingKeys =
  (take): LibraryRow =>
  async (tools, outage) => {
    const keys = tools.client.keys(tools.directory.replaceAll('/', ''), { form: 'uuid' });
    await keys.next();
    const issued = (await repeat(tools, outage, () => take(keys))).flatMap((outcome) =>
      toldBy(outcome) === 'done' ? outcome.value : [],
    );
    assert.equal(new Set(issued).size, issued.length, 'a key was issued twice');
  };

export const requestRows: Record<string, LibraryRow> = {
  ...Object.fromEntries(readRows),
  'Namespace.get (atLeast)': reading((client) => client.get(stored.file, { atLeast: 1 }), true),
  'Namespace.leader': reading((client) => client.leader(stored.election)),
  'Namespace.leader (local)': reading(
    (client) => client.leader(stored.election, { local: true }),
    true,
  ),
  'Queue.add': writing((client, path) => client.queue(path).add(1)),
  'Job.status': reading(async (client) => (await client.job('/no-job').status()) === null),
  'Job.remove': reading(async (client) => !(await client.job('/no-job').remove())),
  'Job.listFailed': reading((client) => lacksQueue(client.job('/no-job').listFailed().next())),
  'Job.retryFailed': reading((client) => lacksQueue(client.job('/no-job').retryFailed('all'))),
  'Job.removeFailed': reading((client) => lacksQueue(client.job('/no-job').removeFailed('all'))),
  'Job.trigger': reading((client) =>
    client
      .job('/no-job')
      .trigger()
      .catch((error) => error.code === 'ERR_NO_ENTRY' || Promise.reject(error)),
  ),
  'Admin.quotas': reading(async (client) => Array.isArray(await client.admin.quotas()), true),
  'Admin.usage': reading(async (client) => (await client.admin.usage(stored.file, 0)).length, true),
  'Admin.leases': reading(
    async (client) => (await client.admin.leases()).some(({ lengthMs }) => lengthMs === 3_600_000),
    true,
  ),

  'Namespace.set': writing(setFile),
  'Namespace.set (ifAbsent)': writing((client, path) => client.set(path, '1', { ifAbsent: true })),
  'Namespace.set (ttl)': writing((client, path) => client.set(path, '1', { ttl: '1h' })),
  'Namespace.setJson': writing((client, path) => client.setJson(path, {})),
  'Namespace.applyConfig': writing((client, path) => client.applyConfig(`${path}/a.json`, '{}')),
  'Namespace.update': writing((client, path) => client.update(path, () => '1')),
  'Namespace.createNumbered': writing((client, path) => client.createNumbered(`${path}/`, '1')),
  'Namespace.count': writing((client, path) => client.count(path, 1), {
    hasHappened: async (observer, path) => {
      const value = await observer.getJson(path);
      assert(value === undefined || value === 1, 'one call counted twice');
      return value === 1;
    },
  }),
  'Namespace.countInWindow': writing(
    (client, path) => client.countInWindow(path, 1, { ttl: '1h' }),
    {
      prepare: (client, path) => client.set(path, '0'),
      hasHappened: async (observer, path) => {
        const file = await observer.get(path);
        if (file === null || (file.text() === '0' && file.lease === 0)) return false;
        assert.equal(file.text(), '1', 'one call did not count exactly once');
        assert.notEqual(file.lease, 0, 'the counter does not expire');
        return true;
      },
    },
  ),
  'Namespace.count (ttl)': writing((client, path) => client.count(path, 1, { ttl: '1h' }), {
    hasHappened: async (observer, path) => {
      const file = await observer.get(path);
      assert(file === null || file.text() === '1', 'one call counted twice');
      assert.notEqual(file?.lease, 0, 'the counter does not expire');
      return file !== null;
    },
  }),
  'Namespace.transact put del get count create when': writing((client, path) =>
    client.transact({
      compares: [when.absent(`${path}/a`)],
      ifTrue: [
        put(`${path}/a`, '1'),
        del(`${path}/b`),
        get(`${path}/a`),
        count(`${path}/c`, 1),
        create(`${path}/d/`, ''),
      ],
    }),
  ),
  'Namespace.delete': writing((client, path) => client.delete(path), {
    prepare: setFile,
    hasHappened: isGone,
  }),
  'Namespace.deleteTree': writing((client, path) => client.deleteTree(path), {
    prepare: (client, path) => setFile(client, `${path}/a`),
    hasHappened: isGone,
  }),
  'Namespace.revoke': writing((client, _, lease) => client.revoke(lease), {
    prepare: grantWithFile,
    hasHappened: isGone,
  }),
  'Lease.release': writing((_, __, lease) => lease.release(), {
    prepare: grantWithFile,
    hasHappened: isGone,
  }),
  'Lock.release': writing((_, __, lock) => lock.release(), {
    prepare: takeLock,
    hasHappened: isGone,
  }),
  'Leadership.resign': writing((_, __, leadership) => leadership.resign(), {
    prepare: takeLeadership,
    hasHappened: isGone,
  }),
  'Leadership.proclaim': writing((_, __, leadership) => leadership.proclaim('new'), {
    prepare: takeLeadership,
    hasHappened: async (observer, path) => (await observer.leader(path))?.text() === 'new',
  }),

  'Client.keys Keys.next': takingKeys((keys) => keys.next()),
  'Keys.take': takingKeys((keys) => keys.take(1000)),
  'Keys.begin': querying((client) => client.keys('begun', { form: 'short' }).begin(100)),

  'Client.open connect': querying((client) => client.open()),
  'Client.nop': querying((client) => client.nop()),
  'Client.self': querying((client) => client.self()),
  'Client.lease': querying((client) => client.lease(1)),
  'Namespace.renew': querying((client) => client.renew(1)),
  'Namespace.revision': querying((client) => client.revision()),
  'Admin.status': querying((client) => client.admin.status()),
  'Admin.health': querying((client) => client.admin.health()),
  'Admin.logLevel': querying((client) => client.admin.logLevel(null)),
  'Admin.home': querying((client) => client.admin.home()),
  'Admin.members': querying((client) => client.admin.members()),
  // The cluster rejects these three, which would otherwise change it for all rows.
  'Admin.transferLeadership': querying((client) => client.admin.transferLeadership(nodeId)),
  'Admin.changeMembership': querying((client) =>
    client.admin.changeMembership({ kind: 'remove', id: nodeId }, null),
  ),
  'Admin.join': querying((client) =>
    client.admin.join({
      nodeId,
      address: 'z:1',
      clusterName: 'other',
      lineage: null,
      seenAt: null,
    }),
  ),
  'Admin.finishUpgrade': querying((client) => client.admin.finishUpgrade()),
  'Admin.connections': querying((client) => client.admin.connections()),
  'Admin.disconnectAccount': querying((client) => client.admin.disconnectAccount('unknown')),
  'Admin.disconnect': querying((client) => client.admin.disconnect('nowhere')),
  'Admin.history': querying((client) =>
    client.admin.history({ glob: stored.file, unit: 'oldest', after: 0, includesBodies: false }),
  ),
  'Admin.lostValues': querying((client) => client.admin.lostValues({ recheck: 'none', from: 0 })),
  'Admin.surveyConfig': querying((client) =>
    client.admin.surveyConfig({ files: [], isOffer: false, revision: 0, waitMs: 100 }),
  ),
  'Admin.entries': querying((client) =>
    client.admin.entries({ epochId: '', index: 0, term: 0 }, { bytesMax: 1 }),
  ),
  'Admin.state': querying(async (client) => {
    for await (const _ of (await client.admin.state()).pieces);
  }),
  'Admin.relay': querying((client) => client.admin.relay(new Uint8Array())),
  'Admin.barrier': querying((client) => client.admin.barrier()),
  'Admin.leftOf': querying((client) => client.admin.leftOf([1], false)),
};
