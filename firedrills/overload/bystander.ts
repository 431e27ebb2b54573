// A well-behaved client of the native and the etcd API. It runs in its own thread, so that the
// drill's load does not delay it. After each round, it posts the CPU time that the node's main thread
// used meanwhile, which unlike the duration does not depend on other processes. It throws on failure.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { parentPort, threadId, workerData } from 'node:worker_threads';
import { connect } from '../../src/client/connect/index.ts';
import { decodeProtobuf, methods } from '../../src/protocol/etcd/index.ts';
import { expect, pause, slowMachineFactor } from '../support/wait.ts';
import { host, type OnResult, type Ports } from './connection.ts';
import { callEtcd, patient } from './data.ts';
import { encodeGrpcMessage, openGrpcSession, openGrpcStream } from './grpc-client.ts';

type Round = () => Promise<void>;

const { ports, pid } = workerData as { ports: Ports; pid: number };
const name = `bystander-${threadId}`;
const leaseSeconds = 10 * slowMachineFactor;
const pauseMs = 40;

const readNodeCpuMs = (): number =>
  Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'latin1'), 10) / 1e6;

async function startNative(): Promise<Round> {
  const client = await connect({ addresses: [`${host}:${ports.main}`] });
  const lease = await client.grant(leaseSeconds * 1000);
  const watch = client.watch(`/${name}`, { from: (await client.revision()) + 1 });
  const events = watch[Symbol.asyncIterator]();
  return async () => {
    const revision = await client.set(`/${name}`, 'alive', { ...patient, lease });
    expect((await events.next()).value?.revision === revision, 'the watch reports the write');
    expect(!lease.isLost, 'the lease is alive');
  };
}

async function startGrpc(): Promise<Round> {
  const [key, id] = [name, BigInt(100 + threadId)];
  await callEtcd(ports, methods.leaseGrant, { id, ttl: leaseSeconds });
  const session = await openGrpcSession(ports.etcd);
  const onStreamEnd: OnResult = (error) => expect(false, `a gRPC stream stays open (${error})`);
  const keepAlive = openGrpcStream(session, methods.leaseKeepAlive, onStreamEnd);
  const watch = openGrpcStream(session, methods.watch, onStreamEnd);
  watch.write(encodeGrpcMessage(methods.watch, { createRequest: { key } }));
  await once(watch, 'data');
  const put = encodeGrpcMessage(methods.put, { key, lease: id });
  return async () => {
    const [watched, renewed] = [once(watch, 'data'), once(keepAlive, 'data')];
    keepAlive.write(encodeGrpcMessage(methods.leaseKeepAlive, { id }));
    const error = await new Promise<string | null>((resolve) => {
      openGrpcStream(session, methods.put, resolve).end(put).resume();
    });
    expect(error === null, `a gRPC put succeeds (${error})`);
    const { events } = decodeProtobuf(methods.watch.response, (await watched)[0].subarray(5));
    expect(events.length === 1, 'the gRPC watch reports the put');
    const { ttl } = decodeProtobuf(methods.leaseKeepAlive.response, (await renewed)[0].subarray(5));
    expect(ttl > 0, 'the etcd lease is alive');
  };
}

async function checkReadiness(): Promise<void> {
  const response = await fetch(`http://${host}:${ports.main}/readyz`);
  expect(response.ok, `the node is ready (${await response.text()})`);
}

const rounds = [await startNative(), await startGrpc(), checkReadiness];
for (;;) {
  const startMs = readNodeCpuMs();
  await Promise.all(rounds.map((round) => round()));
  parentPort?.postMessage(readNodeCpuMs() - startMs);
  await pause(pauseMs);
}
