// The etcd API, over gRPC and through its JSON gateway.
import assert from 'node:assert/strict';
import { bytes, GrpcClient } from '../../../firedrills/support/etcd/grpc-client.ts';
import { eventually } from '../../support/until.ts';
import { operatorSecret } from '../support/rig.ts';
import type { Row } from '../support/run-row.ts';

async function withLeader(rig, use) {
  const etcd = new GrpcClient(rig.nodes.leader.etcd);
  return etcd
    .logIn('root', operatorSecret)
    .then(use)
    .finally(() => etcd.close());
}

/** A compaction frees whole chunks of the history, so this first fills the last one with small changes. */
const compact = (rig) =>
  withLeader(rig, async (etcd) => {
    const success = Array.from({ length: 128 }, (_, i) => ({ requestPut: { key: `${i}` } }));
    for (let i = 0; i < 8; i++) await etcd.call('txn', { success });
    const { header } = await etcd.put('0', '');
    await etcd.call('compact', { revision: header.revision });
  });

const row = (etcd, run, more = {}): Row => ({
  covers: { etcd },
  prepare: (rig) => eventually(() => compact(rig)),
  run: async (visitor, name, rig) => run(await visitor.etcd(), name, rig, visitor),
  settle: compact,
  ...more,
});

async function readFirst(etcd, method, request = {}) {
  const stream = etcd.stream(method).send(request).halfClose();
  await stream.next();
  stream.cancel();
}

async function readAll(etcd, method, request = {}) {
  assert.ifError(await etcd.stream(method).send(request).halfClose().ended);
}

const keepStream = (visitor, etcd, method) =>
  visitor.keep(
    method,
    () => etcd.stream(method),
    (stream) => stream.cancel(),
  );

export const etcdRows: Record<string, Row> = {
  'put, read and delete a key': row(
    'put range rangeStream txn deleteRange compact',
    async (etcd, key) => {
      const { header } = await etcd.put(key, 'value');
      const range = { key, rangeEnd: `${key}z` };
      await etcd.call('txn', {
        success: [{ requestPut: { key: `${key}/b` } }, { requestRange: range }],
      });
      await Promise.all([
        etcd.call('range', { ...range, limit: 1, revision: header.revision }),
        readAll(etcd, 'rangeStream', range),
      ]);
      await etcd.call('deleteRange', { ...range, prevKv: true });
    },
  ),
  'create and cancel a watch': row('watch', async (etcd, key, _, visitor) => {
    const stream = keepStream(visitor, etcd, 'watch');
    for (const rangeEnd of ['', `${key}z`]) {
      const { watchId } = await stream
        .send({ createRequest: { key, rangeEnd, prevKv: true } })
        .next();
      await (rangeEnd ? etcd.call('deleteRange', { key }) : etcd.put(key, ''));
      assert.equal((await stream.next()).events.length, 1);
      assert((await stream.send({ cancelRequest: { watchId } }).next()).canceled);
    }
    await readFirst(etcd, 'watch', { createRequest: { key, progressNotify: true } });
  }),
  'grant and revoke an etcd lease': row(
    'leaseGrant leaseKeepAlive leaseTimeToLive leaseLeases leaseRevoke',
    async (etcd, key, _, visitor) => {
      const { id } = await etcd.call('leaseGrant', { ttl: 3600 });
      await Promise.all([
        etcd.put(key, '', id),
        keepStream(visitor, etcd, 'leaseKeepAlive').send({ id }).next(),
        etcd.call('leaseTimeToLive', { id, keys: true }),
        etcd.call('leaseLeases'),
      ]);
      await etcd.call('leaseRevoke', { id });
    },
  ),
  'lock and campaign': row(
    'lock unlock campaign proclaim leader observe resign',
    async (etcd, name, _, visitor) => {
      const { id: lease } = await visitor.keep(
        'lease',
        () => etcd.call('leaseGrant', { ttl: 3600 }),
        ({ id }) => etcd.call('leaseRevoke', { id }),
      );
      await etcd.call('unlock', { key: (await etcd.call('lock', { name, lease })).key });
      const { leader } = await etcd.call('campaign', { name, lease });
      await Promise.all([
        etcd.call('proclaim', { leader, value: bytes('new') }),
        etcd.call('leader', { name }),
        readFirst(etcd, 'observe', { name }),
      ]);
      await etcd.call('resign', { leader });
    },
  ),
  'inspect an etcd member': row(
    'memberList status alarm hash hashKv defragment healthCheck healthWatch snapshot',
    async (etcd) => {
      for (const method of [
        'memberList',
        'status',
        'alarm',
        'hash',
        'hashKv',
        'defragment',
        'healthCheck',
      ])
        await etcd.call(method);
      await readFirst(etcd, 'healthWatch');
      await readAll(etcd, 'snapshot');
    },
    { isOperator: true, lanes: 1, count: 100 },
  ),
  'add and remove an etcd member': row(
    'memberAdd memberUpdate memberPromote memberRemove moveLeader',
    async (etcd, name) => {
      const digits = name.slice(-8);
      const host = `http://127.3.${(digits >> 7) % 256}.${1 + (digits % 128)}`;
      const {
        header,
        member: { id },
      } = await etcd.call('memberAdd', { peerUrls: [`${host}:1`], isLearner: true });
      await etcd.call('memberUpdate', { id, peerUrls: [`${host}:2`] });
      await assert.rejects(etcd.call('memberPromote', { id }), /in sync/);
      await etcd.call('memberRemove', { id });
      await etcd.call('moveLeader', { targetId: header.memberId });
    },
    {
      isOperator: true,
      node: 'leader',
      lanes: 1,
      count: 100,
    },
  ),
  'add, use and remove a user and a role': row(
    `authEnable authDisable authStatus authenticate userAdd userGet userList userDelete userChangePassword userGrantRole
     userRevokeRole roleAdd roleGet roleList roleDelete roleGrantPermission roleRevokePermission`,
    async (etcd, key) => {
      const name = key.slice(-50);
      const call = async (methods, request) => {
        for (const method of methods.split(' ')) await etcd.call(method, request);
      };
      await call('userAdd userChangePassword', { name, password: name });
      await call('roleAdd roleGrantPermission', { name, perm: { key } });
      await call('userGrantRole authEnable', { user: name, role: name });
      const { token } = await etcd.call('authenticate', { name, password: name });
      await etcd.call('range', { key }, { token });
      await call('authStatus userGet userList roleGet roleList', { name, role: name });
      await call('roleRevokePermission userRevokeRole roleDelete userDelete authDisable', {
        name,
        role: name,
        key,
      });
    },
    {
      prepare: async (rig) => {
        await eventually(() => compact(rig));
        await withLeader(rig, async (etcd) => {
          await etcd.call('userAdd', { name: 'root', password: 'root' });
          await etcd.call('userGrantRole', { user: 'root', role: 'root' });
        });
      },
      isOperator: true,
      lanes: 1,
      count: 20,
    },
  ),
  'use the JSON gateway': row('', async (etcd, name, _, visitor) => {
    const key = btoa(name);
    const toOptions = (request) => ({
      body: JSON.stringify(request),
      headers: { authorization: etcd.headers.token },
    });
    const watch = await visitor.open(
      'etcd',
      'POST /v3/watch',
      toOptions({ create_request: { key } }),
    );
    for (const call of ['put', 'range', 'deleterange'])
      await visitor.http('etcd', `POST /v3/kv/${call}`, toOptions({ key }));
    watch.destroy();
  }),
};
