import { join } from 'node:path';
import { Authority } from '../support/authority.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { freePorts } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, until } from '../support/wait.ts';
import { TlsLoad } from './load.ts';

export const drillPlan: DrillPlan = {
  needs: ['openssl'],
  inAll: 'alone',
  timeoutMs: standardTimeoutMs,
};

const rounds = 4;
const steadyClients = 48;
const freshClients = 4;
/** Enough requests to expose a failure, and few enough for a busy machine. */
const requestsMin = 500;

type TlsNode = {
  readonly address: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  node: Doozerd;
};

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const file = (name: string) => join(scratch.folder, name);
  const first = new Authority(scratch.folder, 'ca0');
  const clientCa = file('client-ca.pem');
  first.copyTo(clientCa);
  const members = await startThree(scratch, reporter, first, clientCa);

  const uri = formatUri(members, clientCa);
  const load = new TlsLoad(uri);
  await load.start(steadyClients, freshClients, members[1]?.address ?? '', clientCa);
  let current = first;
  const startMs = nowMs();
  for (let round = 1; round <= rounds; round++) {
    current = await replaceAll(scratch, members, clientCa, current, round);
    reporter.log(
      `round ${round}: replaced the CA and all certificates; ${load.requests} requests so far`,
    );
  }
  const tookMs = Math.round(nowMs() - startMs);
  await load.stop();
  const { requests, connections, oldRequests, failures } = load;
  reporter.result(
    `${rounds} CAs and ${3 * rounds} certificates replaced in ${tookMs} ms during ${requests} requests on ${connections} connections: ${failures.length} failed`,
  );
  reporter.result(
    `${oldRequests} of the requests used one legacy-protocol connection that stayed open`,
  );
  expect(failures.length === 0, `no request fails (${failures.slice(0, 3).join('; ')})`);
  expect(requests > requestsMin && oldRequests > 20, 'the clients made enough requests');

  await restartAll(scratch, reporter, members, uri);
  const { status, stderr } = await scratch.doozer(formatUri(members, first.file), ['rev']);
  expect(
    status !== 0 && stderr.includes('not signed by a trusted CA'),
    `the first CA is no longer in use: ${stderr}`,
  );
  reporter.log(`a client that trusts only the first CA gets: ${stderr.trim()}`);
}

const formatUri = (members: readonly TlsNode[], caFile: string): string =>
  `doozers:?${members.map(({ address }) => `ca=${address}`).join('&')}&tlsca=${caFile}`;

const nodeArgs = ({ address, caFile, certFile, keyFile }: Omit<TlsNode, 'node'>) => [
  ...['-l', address, '-w', 'false'],
  ...['-tlscert', certFile, '-tlskey', keyFile, '--tls-ca', caFile],
];

async function startThree(
  scratch: Scratch,
  reporter: Reporter,
  authority: Authority,
  clientCa: string,
): Promise<TlsNode[]> {
  const members: TlsNode[] = [];
  for (const port of await freePorts(3)) {
    const file = (name: string) => join(scratch.folder, `${port}-${name}.pem`);
    const where = {
      address: `127.0.0.1:${port}`,
      caFile: file('ca'),
      certFile: file('cert'),
      keyFile: file('key'),
    };
    authority.copyTo(where.caFile);
    authority.issue(where.certFile, where.keyFile);
    const through = members[0] === undefined ? [] : ['-a', members[0].address];
    const node = scratch.doozerd(where.address, [...nodeArgs(where), ...through]);
    members.push({ ...where, node });
    const uri = formatUri(members.slice(-1), clientCa);
    await until(`the node at ${where.address} to respond`, 10_000, async () =>
      (await scratch.doozer(uri, ['rev'])).status === 0 ? true : null,
    );
  }
  const uri = formatUri(members, clientCa);
  for (const name of ['1', '2']) {
    const { status, stderr } = await scratch.doozer(uri, ['add', `/ctl/cal/${name}`]);
    expect(status === 0, `slot ${name} is added (${stderr.trim()})`);
    await until(`slot ${name} to be filled`, 10_000, async () =>
      (await scratch.doozer(uri, ['get', `/ctl/cal/${name}`])).stdout === '' ? null : true,
    );
  }
  reporter.log('three voters with mutual TLS');
  return members;
}

/**
 * Performs one rotation: trusts both CAs, issues new certificates, and then trusts only the new CA.
 */
async function replaceAll(
  scratch: Scratch,
  members: readonly TlsNode[],
  clientCa: string,
  old: Authority,
  round: number,
): Promise<Authority> {
  const fresh = new Authority(scratch.folder, `ca${round}`);
  const sendsSighup = round % 2 === 0;
  Authority.bundle(clientCa, [old, fresh]);
  await onEach(members, sendsSighup, ({ caFile }) => Authority.bundle(caFile, [old, fresh]));
  await onEach(members, sendsSighup, ({ certFile, keyFile }) => fresh.issue(certFile, keyFile));
  Authority.bundle(clientCa, [fresh]);
  await onEach(members, sendsSighup, ({ caFile }) => Authority.bundle(caFile, [fresh]));
  return fresh;
}

/** Runs `work` for each node and waits until every node logs that it loaded the new files. */
async function onEach(
  members: readonly TlsNode[],
  sendsSighup: boolean,
  work: (member: TlsNode) => void,
): Promise<void> {
  const before = members.map(countReloads);
  for (const member of members) {
    work(member);
    if (sendsSighup) process.kill(member.node.pid, 'SIGHUP');
  }
  await until('all nodes to load the new files', 15_000, () =>
    members.every((member, i) => countReloads(member) > (before[i] ?? 0)) ? true : null,
  );
}

const countReloads = ({ node }: TlsNode): number =>
  node.output.split('"certificate replaced"').length - 1;

/**
 * Restarts the nodes one at a time, so that every peer connection is re-established with the new
 * certificates.
 */
async function restartAll(
  scratch: Scratch,
  reporter: Reporter,
  members: readonly TlsNode[],
  uri: string,
): Promise<void> {
  for (const member of members) {
    member.node.signal('SIGTERM');
    await member.node.ended;
    member.node = scratch.doozerd(member.address, nodeArgs(member));
    const own = uri.replace(/ca=[0-9.:&ca=]+&tlsca/, `ca=${member.address}&tlsca`);
    await until(`the restarted node at ${member.address} to respond`, 15_000, async () =>
      (await scratch.doozer(own, ['rev'])).status === 0 ? true : null,
    );
  }
  const { status, stderr } = await scratch.doozer(uri, ['set', '/load/after', '-1'], 'x');
  expect(status === 0, `writes succeed after all restarts (${stderr.trim()})`);
  reporter.log('restarted all three nodes one at a time with the new certificates; writes succeed');
}
