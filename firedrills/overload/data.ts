import type { Client } from '../../src/client/connect/index.ts';
import { encodeJson, type Init, type Method, methods } from '../../src/protocol/etcd/index.ts';
import { expect } from '../support/wait.ts';
import { host, type Ports } from './connection.ts';

export const smallValue = Buffer.alloc(100, 'x');
export const largeValue = Buffer.alloc(1_000_000, 'x');
/** Together, the large files and keys exceed the value cache. */
export const largeCount = 32;
const smallKeyCount = 20_000;
const smallFileCount = 5000;
const instanceCount = 500;
export const patient = { timeoutMs: 60_000 };
const leaseSeconds = 86_400;

/** The first has the small keys, holds a lock and leads an election. The second waits for those. */
export const etcdLeases = { holder: 1n, waiter: 2n } as const;

/** The ids that the node assigned to the drill's data. */
export type DataIds = {
  readonly lease: number;
  readonly catalogIndex: string;
};

export async function callEtcd<Request>(
  ports: Ports,
  method: Method<string, Request>,
  request: NoInfer<Init<Request>>,
): Promise<void> {
  const url = `http://${host}:${ports.etcd}/v3/${method.jsonPaths[0]}`;
  const response = await fetch(url, { method: 'POST', body: encodeJson(method.request, request) });
  expect(response.ok, `${method.name} succeeds: ${await response.text()}`);
}

export const times = <T>(length: number, create: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => create(i));

export async function writeData(client: Client, ports: Ports): Promise<DataIds> {
  const lease = await client.grant(leaseSeconds * 1000);
  await client.set('/lock/large', largeValue, { lease });
  for (let first = 0; first < smallFileCount; first += 500)
    await Promise.all(times(500, (i) => client.set(`/many/${first + i}`, smallValue, patient)));
  await Promise.all(
    times(instanceCount, (i) =>
      client.set(`/service/web/i-${i}`, `{"address":"${host}:${i + 1}"}`, { lease }),
    ),
  );
  for (const id of Object.values(etcdLeases))
    await callEtcd(ports, methods.leaseGrant, { id, ttl: leaseSeconds });
  const held = { value: smallValue, lease: etcdLeases.holder };
  for (let first = 0; first < smallKeyCount; first += 100) {
    const success = times(100, (i) => ({ requestPut: { ...held, key: `many/${first + i}` } }));
    await callEtcd(ports, methods.txn, { success });
  }
  await callEtcd(ports, methods.campaign, {
    ...held,
    name: 'held',
    value: largeValue.subarray(500_000),
  });
  for (let i = 0; i < largeCount; i++) {
    await client.set(`/large/${i}`, largeValue, patient);
    await callEtcd(ports, methods.put, { key: `large/${i}`, value: largeValue });
  }
  const catalogIndex = await queryCatalog(ports);
  await client.set('/large/0', largeValue);
  return {
    lease: lease.id,
    catalogIndex,
  };
}

/** Returns the catalog's index. The node then keeps its copy of /service for a while. */
export async function queryCatalog(ports: Ports): Promise<string> {
  const url = `http://${host}:${ports.main}/v1/health/service/web`;
  const response = await fetch(url, { method: 'HEAD' });
  expect(response.ok, `the catalog responds, but its status is ${response.status}`);
  return response.headers.get('x-consul-index') ?? '';
}

/** Changes the file and the key that the streams watch. */
export async function writeEvents(client: Client, ports: Ports): Promise<void> {
  const write = (value: Uint8Array): Promise<unknown> =>
    Promise.all([
      client.set('/hot/file', value, patient),
      callEtcd(ports, methods.put, { key: 'hot', value }),
    ]);
  await write(largeValue);
  for (let round = 0; round < 20; round++) await Promise.all(times(20, () => write(smallValue)));
}
