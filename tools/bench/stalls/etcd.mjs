// Stall scenarios for the etcd API. Requests use its JSON gateway, and watches use gRPC.
import { once } from 'node:events';
import { Etcd3 } from 'etcd3';
import { range } from './probe.mjs';

const base64 = (text) => Buffer.from(text).toString('base64');
const prefix = (text) => ({ key: base64(`${text}/`), range_end: base64(`${text}0`) });
const put = (key, value, more) => ({
  request_put: { key: base64(key), value: base64(value), ...more },
});

async function call(probe, path, request) {
  const body = JSON.stringify(request);
  const response = await fetch(`http://${probe.etcdAddress}/v3/${path}`, { method: 'POST', body });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${text}`);
  return JSON.parse(text);
}

async function putAll(probe, puts, batch = 128) {
  for (let i = 0; i < puts.length; i += batch) {
    await call(probe, 'kv/txn', { success: puts.slice(i, i + batch) });
  }
}

async function measureRevoke(probe, figure, count, keyBytes) {
  const { ID } = await call(probe, 'lease/grant', { TTL: 600 });
  const puts = range(count, (i) => put(`${ID}/${i}/`.padEnd(keyBytes, 'k'), 'v', { lease: ID }));
  await putAll(probe, puts);
  await probe.stall(figure, () => call(probe, 'lease/revoke', { ID }));
}

/** Deletes `puts` in one revision, which a watch receives with the previous values. */
async function measureDelete(probe, figure, name, puts, batch) {
  await putAll(probe, puts, batch);
  const grpcOptions = { 'grpc.max_receive_message_length': -1 };
  const client = new Etcd3({ hosts: `http://${probe.etcdAddress}`, grpcOptions });
  try {
    const watcher = await client.watch().prefix(`${name}/`).withPreviousKV().create();
    await probe.stall(figure, async () => {
      const [[{ events }]] = await Promise.all([
        once(watcher, 'data'),
        call(probe, 'kv/deleterange', prefix(name)),
      ]);
      if (events.length !== puts.length) throw new Error(`received ${events.length} events`);
    });
    await watcher.cancel();
  } finally {
    client.close();
  }
}

export const etcdScenarios = [
  {
    name: 'etcd',
    etcd: true,
    figures: [
      'etcdNestedPutsMs',
      'etcdRevoke25000KeysMs',
      'etcdRevokeLongKeysMs',
      'etcdDelete25000KeysMs',
      'etcdDelete200MibMs',
    ],
    run: async (probe) => {
      const nested = range(62, (n) => ({
        request_txn: { success: range(64, (i) => put(`n/${n}/${i}/`.padEnd(350, 'k'), 'v')) },
      }));
      await probe.stall('etcdNestedPutsMs', () => call(probe, 'kv/txn', { success: nested }));
      await measureRevoke(probe, 'etcdRevoke25000KeysMs', 25_000, 30);
      await measureRevoke(probe, 'etcdRevokeLongKeysMs', 2000, 4000);
      const small = range(25_000, (i) => put(`s/${i}`, 'v'.repeat(256)));
      await measureDelete(probe, 'etcdDelete25000KeysMs', 's', small, 128);
      const large = range(200, (i) => put(`l/${i}`, 'v'.repeat(1024 * 1024)));
      await measureDelete(probe, 'etcdDelete200MibMs', 'l', large, 1);
    },
  },
];
