// Starts an etcd cluster on loopback with default settings. Like doozer, etcd syncs
// every write.
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createCertificates } from '../certificates.mjs';
import { freeAddress, until } from '../nodes.mjs';
import { runForOutput, start } from '../processes.mjs';
import { createCluster, killOnFailure, memberCount } from './cluster.mjs';

export async function readEtcdVersion(program) {
  const output = await runForOutput(program, ['--version']);
  const version = /^etcd Version: (\S+)/m.exec(output)?.[1];
  if (version === undefined) throw new Error(`"${program}" does not report an etcd version`);
  return version;
}

/** Returns the program that restores snapshots: the `etcdutl` beside `etcd`, or else `etcdctl`. */
export function findRestoreTool(etcd) {
  const etcdutl = join(dirname(etcd), 'etcdutl');
  return existsSync(etcdutl) ? etcdutl : 'etcdctl';
}

const toTlsFlags = (certs, prefix) => [
  ...[`--${prefix}cert-file`, join(certs, 'cert.pem')],
  ...[`--${prefix}key-file`, join(certs, 'key.pem')],
  ...[`--${prefix}trusted-ca-file`, join(certs, 'ca.pem'), `--${prefix}client-cert-auth`],
];

/**
 * @param plan { folder, command, env?, args?, voters?, tls?, restore?, metrics? }. `command` is etcd, or any
 * program that takes its flags, as a list of words. With `tls`, clients and peers use mutual TLS,
 * with the files in the cluster's `certs`. With `restore`, which is { tool, file }, the members start
 * on that snapshot, and the caller must wait until they serve. With `metrics`, each member also
 * listens on its entry of `metricsAddresses`.
 */
export async function startEtcd(plan) {
  const { folder, command, args: more = [], voters = memberCount, restore } = plan;
  mkdirSync(folder, { recursive: true });
  const certs = plan.tls ? join(folder, 'certs') : '';
  if (plan.tls) await createCertificates(certs);
  const toUrl = (address) => `${plan.tls ? 'https' : 'http'}://${address}`;
  const addresses = [];
  const peers = [];
  const metricsAddresses = [];
  const addClientAddresses = async () => {
    addresses.push(await freeAddress());
    if (plan.metrics) metricsAddresses.push(await freeAddress());
  };
  while (addresses.length < voters) {
    await addClientAddresses();
    peers.push(await freeAddress());
  }
  const toIdentityFlags = (index) => [
    ...['--name', `m${index}`, '--data-dir', join(folder, `m${index}`)],
    ...['--initial-advertise-peer-urls', toUrl(peers[index])],
    ...['--initial-cluster', peers.map((peer, i) => `m${i}=${toUrl(peer)}`).join(',')],
  ];
  const startMember = (index) => {
    const [program, ...args] = [
      ...command,
      ...toIdentityFlags(index),
      ...['--listen-client-urls', toUrl(addresses[index])],
      ...['--advertise-client-urls', toUrl(addresses[index])],
      ...['--listen-peer-urls', toUrl(peers[index])],
      ...['--initial-cluster-state', index < voters ? 'new' : 'existing'],
      ...(plan.tls ? [...toTlsFlags(certs, ''), ...toTlsFlags(certs, 'peer-')] : []),
      ...(plan.metrics ? ['--listen-metrics-urls', `http://${metricsAddresses[index]}`] : []),
      ...['--logger', 'zap', '--log-level', 'error'],
      ...more,
    ];
    return start(program, args, { log: join(folder, `m${index}.log`), env: plan.env });
  };
  const clientFlags = plan.tls
    ? [`--cacert=${certs}/ca.pem`, `--cert=${certs}/cert.pem`, `--key=${certs}/key.pem`]
    : [];
  const etcdctl = (...args) =>
    runForOutput('etcdctl', [`--endpoints=${addresses}`, ...clientFlags, ...args]);
  const healthy = () =>
    until('etcd did not become healthy', async () => {
      try {
        await etcdctl('endpoint', 'health');
        return true;
      } catch {
        return false;
      }
    });
  const leader = async () => {
    const statuses = JSON.parse(await etcdctl('endpoint', 'status', '-w', 'json'));
    const leaderStatus = statuses.find(({ Status }) => Status.leader === Status.header.member_id);
    return addresses.indexOf(leaderStatus?.Endpoint);
  };
  const members = [];
  const addMember = async () => {
    const [index, peer] = [members.length, await freeAddress()];
    // etcd rejects a new member until the others have been connected for five seconds.
    await until('etcd does not accept a new member', () =>
      etcdctl('member', 'add', `m${index}`, `--peer-urls=${toUrl(peer)}`).catch(() => false),
    );
    peers.push(peer);
    await addClientAddresses();
    members.push(startMember(index));
  };
  for (let index = 0; restore !== undefined && index < voters; index++) {
    const args = ['snapshot', 'restore', restore.file, ...toIdentityFlags(index)];
    await runForOutput(restore.tool, args);
  }
  return await killOnFailure(members, async () => {
    for (let index = 0; index < voters; index++) members.push(startMember(index));
    if (restore === undefined) await healthy();
    const parts = { addresses, etcdAddresses: addresses, members, leader, healthy, startMember };
    return createCluster({ system: 'etcd', etcdctl, addMember, certs, metricsAddresses, ...parts });
  });
}
