import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../src/base/index.ts';
import { connect } from '../../src/client/connect/index.ts';
import { Authority } from '../support/authority.ts';
import { DrillCluster } from '../support/cluster.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['openssl'],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** The fields of `doozer status --json` that the drill reads. */
type ClusterStatus = {
  readonly verdict: string;
  readonly failureTolerance: number;
  readonly optionalSecurity: Record<
    'acceptPlaintext' | 'acceptAnonymous' | 'peers',
    readonly string[]
  > | null;
};

const secret = 'for-the-drill';
const writerCount = 4;
const restartMs = 60_000;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const authority = new Authority(scratch.folder, 'ca');
  const { caFile, certFile, keyFile } = authority.create('node', '/CN=node', '127.0.0.1');
  const secretFile = join(scratch.folder, 'secret');
  writeFileSync(secretFile, secret);
  const tlsArgs = ['--tls-cert', certFile, '--tls-key', keyFile, '--tls-ca', caFile];
  const secretArgs = ['--secret-file', secretFile];

  const cluster = await DrillCluster.plan(scratch, 3, '--min-voters', '3');
  const nodes = await cluster.startThreeVoters(reporter);
  const list = cluster.addresses.map((address) => `ca=${address}`).join('&');
  const plainUri = `doozer:?${list}`;
  const tlsUri = `doozers:?${list}&tlsca=${caFile}`;
  const secureUri = `${tlsUri}&sk=${secret}`;
  const restart = async (index: number, args: readonly string[]): Promise<void> => {
    nodes[index]?.signal('SIGTERM');
    await nodes[index]?.ended;
    cluster.argsAt.set(index, args);
    nodes[index] = cluster.start(index);
  };
  const waitForStatus = (uri: string, what: string, matches: (status: ClusterStatus) => boolean) =>
    until(what, restartMs, async () => {
      const { stdout } = await scratch.doozer(uri, ['status', '--json']);
      const status = JSON.parse(stdout) as ClusterStatus;
      return (status.verdict === 'healthy' && matches(status)) || null;
    });

  let stopWriters = await startWriters(plainUri, reporter);
  for (const index of nodes.keys()) {
    await restart(index, [...tlsArgs, ...secretArgs, '--tls-optional', '--secret-optional']);
    const converted = cluster.addresses.slice(0, index + 1).toSorted();
    const remaining = cluster.addresses.slice(index + 1).toSorted();
    await waitForStatus(plainUri, `the status to name ${converted}`, ({ optionalSecurity: it }) =>
      [
        `${it?.acceptPlaintext}` === `${converted}`,
        `${it?.acceptAnonymous}` === `${converted}`,
        `${it?.peers}` === `${remaining}`,
      ].every(Boolean),
    );
    reporter.log(`${cluster.address(index)} has TLS and the secret, both optional`);
  }
  await stopWriters();

  stopWriters = await startWriters(secureUri, reporter);
  for (const index of nodes.keys()) {
    await restart(index, [...tlsArgs, ...secretArgs]);
    await waitForStatus(
      secureUri,
      `the status to drop ${cluster.address(index)}`,
      ({ optionalSecurity }) => (optionalSecurity?.acceptPlaintext.length ?? 0) === 2 - index,
    );
    reporter.log(`${cluster.address(index)} requires TLS and the secret`);
  }
  await stopWriters();

  const directory = join(scratch.folder, 'local.doozer', cluster.address(2).replace(':', '-'));
  for (const [uri, args, mark, refusal] of [
    [`${plainUri}&sk=${secret}`, secretArgs, 'needs-tls', 'accepts only TLS'],
    [tlsUri, tlsArgs, 'needs-secret', 'secret: peer has none'],
  ] as const) {
    const { status, stderr } = await scratch.doozer(uri, ['put', '/intruder', 'x']);
    expect(status !== 0, 'a client without TLS or without the secret cannot write');
    reporter.log(`a client gets: ${stderr.trim().split('\n')[0]}`);
    rmSync(join(directory, mark));
    await restart(2, args);
    await until(`a member to be refused with "${refusal}"`, restartMs, () =>
      nodes[2].output.split('"stopped"').at(-1)?.includes(refusal) ? true : null,
    );
    // The leader counts a member for a second after its last response.
    await until('the refused member not to count', restartMs, async () => {
      const { stdout } = await scratch.doozer(secureUri, ['status', '--json']);
      return (JSON.parse(stdout) as ClusterStatus).failureTolerance === 0 || null;
    });
  }
  reporter.result('the end state refuses clients and members without TLS or without the secret');
}

/** Returns a function that stops the writers. @throws from that if a write has failed or is missing. */
async function startWriters(uri: string, reporter: Reporter): Promise<() => Promise<void>> {
  const failures: string[] = [];
  let isStopping = false;
  const clients = await Promise.all(Array.from({ length: writerCount }, () => connect({ uri })));
  const writing = clients.map(async (client, index) => {
    let count = 0;
    for (; !isStopping; await pause(5))
      await client
        .set(`/load/${index}`, String(++count))
        .catch((error: unknown) => failures.push(errorMessage(error)));
    const stored = (await client.get(`/load/${index}`))?.text();
    if (stored !== String(count)) failures.push(`wrote ${count}, but read ${stored}`);
    await client.close();
    return count;
  });
  return async () => {
    isStopping = true;
    const total = (await Promise.all(writing)).reduce((sum, count) => sum + count);
    reporter.result(`${failures.length} of ${total} writes failed during three restarts`);
    expect(failures.length === 0, `no write fails: ${failures.slice(0, 3).join('; ')}`);
  };
}
