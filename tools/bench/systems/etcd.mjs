// Starts an etcd cluster on loopback with default settings. Like doozer, etcd syncs
// every write.

import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  Authority,
  planMember,
  poll,
  rejectUnknownOptions,
  toInitialFlags,
  toRestoreArguments,
  toServerArguments,
  toTlsFlags,
} from '../../lib/rig.mjs';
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

export const quietFlags = { logger: 'zap', 'log-level': 'error' };

/** Writes ca.pem into `folder`, and a cert.pem and key.pem that members and clients share. */
function createCredentials(folder) {
  mkdirSync(folder);
  const authority = new Authority(folder, 'ca');
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  authority.issue(certFile, keyFile, '/CN=bench');
  return { caFile: authority.file, certFile, keyFile };
}

/**
 * @param plan { folder, command, env?, args?, voters?, tls?, restore?, metrics? }. `command` is etcd, or any
 * program that takes its flags, as a list of words. With `tls`, clients and peers use mutual TLS,
 * with the files in the cluster's `certs`. With `restore`, which is { tool, file }, the members start
 * on that snapshot, and the caller must wait until they serve. With `metrics`, each member also
 * listens on its entry of `metricsAddresses`.
 */
export async function startEtcd(plan) {
  const {
    folder,
    command,
    env,
    args = [],
    voters = memberCount,
    tls,
    restore,
    metrics,
    ...rest
  } = plan;
  rejectUnknownOptions(rest);
  mkdirSync(folder, { recursive: true });
  const certs = tls ? join(folder, 'certs') : '';
  const tlsFlags = tls ? toTlsFlags(createCredentials(certs)) : {};
  const [plans, addresses, metricsAddresses] = [[], [], []];
  const planNext = () => {
    const name = `m${plans.length}`;
    return planMember(name, join(folder, name), tls ? 'https' : 'http');
  };
  const register = (member) => {
    plans.push(metrics ? member : { ...member, metricsUrl: '' });
    addresses.push(new URL(member.clientUrl).host);
    if (metrics) metricsAddresses.push(new URL(member.metricsUrl).host);
  };
  while (plans.length < voters) register(await planNext());
  const startMember = (index) => {
    const flags = {
      ...toInitialFlags(plans[index], plans),
      'initial-cluster-state': index < voters ? 'new' : 'existing',
      ...tlsFlags,
      ...quietFlags,
    };
    const [program, ...words] = [...command, ...toServerArguments(plans[index], flags), ...args];
    return start(program, words, { log: join(folder, `m${index}.log`), env });
  };
  const clientFlags = tls
    ? [`--cacert=${certs}/ca.pem`, `--cert=${certs}/cert.pem`, `--key=${certs}/key.pem`]
    : [];
  const etcdctl = (...args) =>
    runForOutput('etcdctl', [`--endpoints=${addresses}`, ...clientFlags, ...args]);
  const healthy = () =>
    poll('etcd to become healthy', async () => {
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
    const member = await planNext();
    await announceMember(etcdctl, member);
    register(member);
    members.push(startMember(members.length));
  };
  for (const member of restore === undefined ? [] : plans) {
    const flags = toInitialFlags(member, plans);
    await runForOutput(restore.tool, toRestoreArguments(member, restore.file, flags));
  }
  return await killOnFailure(members, async () => {
    for (let index = 0; index < voters; index++) members.push(startMember(index));
    if (restore === undefined) await healthy();
    const parts = { addresses, etcdAddresses: addresses, members, leader, healthy, startMember };
    return createCluster({ system: 'etcd', etcdctl, addMember, certs, metricsAddresses, ...parts });
  });
}

/** Runs `member add` and returns its output. etcd refuses until its members have been connected for 5 s. */
export const announceMember = (etcdctl, { name, peerUrl }, ...flags) =>
  poll('etcd to accept a new member', () =>
    etcdctl('member', 'add', name, `--peer-urls=${peerUrl}`, ...flags).catch(() => false),
  );
