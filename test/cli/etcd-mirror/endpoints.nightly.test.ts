// Endpoints that are not voting members of the fenced etcd.

import { expect, onTestFinished } from 'vitest';
import { Scratch } from '../../../firedrills/support/processes.ts';
import { Program } from '../../../firedrills/support/programs.ts';
import { GrpcClient } from '../../server/api/etcd/support.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { acceptsWrites, etcdctl, needsEtcd, startMirror, startRealEtcd } from './support.ts';

/** Runs `etcd` in an empty directory, and waits until it serves `address`. */
async function spawnEtcd(address: string, line: string) {
  const scratch = new Scratch();
  new Program(scratch, 'etcd', ['etcd', ...line.split(' ')], { isTethered: true });
  const stop = () => scratch.cleanUp();
  onTestFinished(stop);
  await until(async () => {
    const client = new GrpcClient(address);
    const answer = await client.call('range', { key: 'a', serializable: true }).catch(() => null);
    client.close();
    return answer !== null;
  });
  return stop;
}

const listen = (client: string, peer: string) =>
  `--listen-client-urls=http://${client} --advertise-client-urls=http://${client} --listen-peer-urls=http://${peer} --initial-advertise-peer-urls=http://${peer}`;

needsEtcd('refuses to cut over through a gRPC proxy, before it stops any write', async () => {
  const etcd = await startRealEtcd();
  const [proxy] = await findFreeAddresses(1);
  await spawnEtcd(
    proxy,
    `grpc-proxy start --endpoints=${etcd.address} --listen-addr=${proxy} --advertise-client-url=${proxy}`,
  );
  const { follow, run } = await startMirror({ address: proxy });
  const follower = await follow();
  await follower.says('is a gRPC proxy');
  const { errors } = await run('--cut-over --yes');
  expect(errors).toContain("is a gRPC proxy, through which etcd's last writes cannot be verified");
  expect(errors).not.toContain('stopping writes');
  expect((await run(`--cut-over --yes ${etcd.address}`)).status).toBe(0);
  // The proxy loses the code of the error that shows the fence.
  expect((await follower.ended).status).toBe(0);
  expect((await run('--cut-over')).output).toContain('an earlier command completed the cut-over');
});

needsEtcd('skips a learner, and blames it only if there is no other endpoint', async () => {
  const etcd = await startRealEtcd();
  const [learner, peer, closed] = await findFreeAddresses(3);
  const added = etcdctl(etcd.address, `member add b --learner --peer-urls=http://${peer}`);
  const cluster = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)[1];
  await spawnEtcd(
    learner,
    `--name=b ${listen(learner, peer)} --initial-cluster=${cluster} --initial-cluster-state=existing`,
  );
  const { follow, run } = await startMirror({ address: `${learner},${etcd.address}` });
  await follow();
  const { errors } = await run(`--cut-over --yes ${learner}`);
  expect(errors).toContain("give the client URLs of etcd's voting members");
  expect(errors).not.toContain('TLS');
  expect((await run(`--cut-over --yes ${learner},${closed}`)).errors).not.toContain('learner');
  expect((await run('--cut-over --yes')).status).toBe(0);
});

needsEtcd('does not fence a new etcd that has the ids of the old one', async () => {
  const [address, peer] = await findFreeAddresses(2);
  const line = `${listen(address, peer)} --initial-cluster=default=http://${peer}`;
  const stop = await spawnEtcd(address, line);
  const { follow, run } = await startMirror({ address });
  const follower = await follow('--guard');
  expect((await run('--cut-over --yes')).status).toBe(0);
  await follower.says('guarding the fence');
  etcdctl(address, 'alarm disarm');
  await follower.says('the fence is restored');
  await stop();
  await spawnEtcd(address, line);
  await follower.says('its fence is no longer guarded');
  await follower.ended;
  const client = new GrpcClient(address);
  onTestFinished(() => client.close());
  expect(await acceptsWrites(client)).toBe(true);
});
