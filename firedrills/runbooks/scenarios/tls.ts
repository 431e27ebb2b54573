import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { Authority } from '../../support/authority.ts';
import type { Cluster } from '../../support/etcd/cluster.ts';
import type { Member } from '../../support/etcd/member.ts';
import { enableAuth } from './auth.ts';
import {
  bootstrap,
  expectError,
  replace,
  restart,
  type Scenarios,
  updatePeerUrl,
} from './procedures.ts';

const toHttps = (url: string): string => url.replace('http:', 'https:');
const getFile = (member: Member, name: 'ca' | 'cert' | 'key'): string =>
  `${member.directory}-${name}.pem`;

function issue(authority: Authority, member: Member, name: string = member.name): void {
  authority.issue(getFile(member, 'cert'), getFile(member, 'key'), `/CN=${name}`);
}

function createAuthority(cluster: Cluster): Authority {
  const authority = new Authority(cluster.directory, 'ca');
  for (const member of cluster.founders) {
    authority.copyTo(getFile(member, 'ca'));
    issue(authority, member);
  }
  return authority;
}

function addTlsFlags(member: Member, prefix: '' | 'peer-'): void {
  member.flags[`${prefix}cert-file`] = getFile(member, 'cert');
  member.flags[`${prefix}key-file`] = getFile(member, 'key');
  member.flags[`${prefix}trusted-ca-file`] = getFile(member, 'ca');
  member.flags[`${prefix}client-cert-auth`] = 'true';
}

function useClientCertificate(cluster: Cluster, authority: Authority, user: string): void {
  const { certFile, keyFile } = authority.create(user, `/CN=${user}`, null);
  cluster.clientFlags = {
    cacert: getFile(cluster.machines[0], 'ca'),
    cert: certFile,
    key: keyFile,
  };
}

function useHttpsUrls(cluster: Cluster): void {
  for (const member of cluster.founders) {
    member.clientUrl = toHttps(member.clientUrl);
    member.peerUrl = toHttps(member.peerUrl);
  }
  cluster.configure(cluster.founders);
}

async function bootstrapWithTls(cluster: Cluster): Promise<Authority> {
  const authority = createAuthority(cluster);
  useHttpsUrls(cluster);
  for (const member of cluster.founders) {
    addTlsFlags(member, '');
    addTlsFlags(member, 'peer-');
  }
  useClientCertificate(cluster, authority, 'root');
  await bootstrap(cluster);
  return authority;
}

async function trust(
  cluster: Cluster,
  members: readonly Member[],
  authorities: readonly Authority[],
): Promise<void> {
  for (const member of members) {
    Authority.bundle(getFile(member, 'ca'), authorities);
    await restart(cluster, member);
  }
}

async function readServerName(member: Member): Promise<string> {
  const { hostname, port } = new URL(member.clientUrl);
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((name) =>
    readFileSync(getFile(member, name)),
  );
  const socket = connect({ host: hostname, port: Number(port), ca, cert, key });
  try {
    await once(socket, 'secureConnect');
    return String(socket.getPeerCertificate().subject.CN);
  } finally {
    socket.destroy();
  }
}

export const tls: Scenarios = {
  async 'auto-tls'(cluster, a) {
    useHttpsUrls(cluster);
    cluster.clientFlags = { 'insecure-skip-tls-verify': 'true', 'insecure-transport': 'false' };
    await bootstrap(cluster, { 'auto-tls': 'true', 'peer-auto-tls': 'true' });
    await replace(cluster, a);
  },

  async 'renew-certificates'(cluster) {
    const authority = await bootstrapWithTls(cluster);
    for (const member of cluster.founders) {
      issue(authority, member, 'renewed');
      await cluster.waitFor(
        `${member.name} to present its new certificate`,
        async () => (await readServerName(member)) === 'renewed',
      );
      await cluster.write();
    }
  },

  async 'rotate-ca'(cluster) {
    const old = await bootstrapWithTls(cluster);
    const next = new Authority(cluster.directory, 'next-ca');
    await trust(cluster, cluster.founders, [old, next]);
    for (const member of cluster.founders) {
      issue(next, member);
      await restart(cluster, member);
    }
    useClientCertificate(cluster, next, 'root');
    await trust(cluster, cluster.founders, [next]);
    useClientCertificate(cluster, old, 'root');
    await expectError(cluster.etcdctlOnce(['get', 'any']), /deadline exceeded/);
    useClientCertificate(cluster, next, 'root');
  },

  async 'one-lacks-new-ca'(cluster, a, b, c) {
    const old = await bootstrapWithTls(cluster);
    const next = new Authority(cluster.directory, 'next-ca');
    await trust(cluster, [a, b], [old, next]);
    useClientCertificate(cluster, next, 'root');
    // The client fails over only if the handshake fails.
    for (let i = 0; i < 12; i++) await cluster.etcdctlOnce(['get', 'any'], [c, a, b]);
    await expectError(cluster.etcdctlOnce(['get', 'any'], [c]), /deadline exceeded/);
    await trust(cluster, [c], [old, next]);
  },

  async 'peers-to-https'(cluster) {
    await bootstrap(cluster);
    createAuthority(cluster);
    // Every member needs its certificate before it can dial the first https URL.
    for (const member of cluster.founders) {
      addTlsFlags(member, 'peer-');
      await restart(cluster, member);
    }
    for (const member of cluster.founders) {
      await updatePeerUrl(cluster, member, toHttps(member.peerUrl));
      member.initialFlags['initial-advertise-peer-urls'] = member.peerUrl;
      await restart(cluster, member);
    }
  },

  async 'certificate-users'(cluster, a) {
    const authority = await bootstrapWithTls(cluster);
    await enableAuth(cluster);
    useClientCertificate(cluster, authority, 'app');
    await cluster.etcdctl(['put', 'app/key', 'value']);
    await expectError(cluster.etcdctlOnce(['put', 'other', 'value']), /permission denied/);
    useClientCertificate(cluster, authority, 'root');
    await replace(cluster, a);
  },
};
