import { errorMessage } from '../../src/base/index.ts';
import { connect } from '../../src/client/connect/index.ts';
import type { Drill } from '../run.ts';
import { startMinio } from '../support/minio.ts';
import { Network } from '../support/network.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { expect, pause, until } from '../support/wait.ts';
import { canary, checkProtocols, checkStrangers, verifyCertificate } from './access.ts';
import { cutPower, loseWatcher, movedHost } from './network-faults.ts';
import { checkPrometheus } from './prometheus.ts';
import { readCommands, Site } from './site.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'curl', 'etcdctl', 'openssl', 'minio', 'prometheus'],
  inAll: 'omitted',
  timeoutMs: () => 20 * minuteMs,
};

/** The environment variable that names the network in whose hub this process was started. */
const insideVariable = 'DOOZER_DRILL_NETWORK';
/** That of the manual. */
const subnet = '10.0.0';
const machineCount = 8;
const firstCluster = 'operations/first-cluster.md';

/** The fields of `doozer status --json` that the drill reads. */
type ClusterStatus = {
  readonly failureTolerance: number;
  readonly openAccess: unknown;
  readonly members: readonly { readonly address: string; readonly part: string }[];
};

const toHost = (machine: number): string => `${subnet}.${machine}`;

/** The outer process creates the namespaces. The inner one is the operator's machine. */
export const drill: Drill = async (scratch, reporter) => {
  const inside = process.env[insideVariable];
  if (inside === undefined) {
    const network = Network.make(machineCount, undefined, subnet);
    scratch.atEnd(async () => network.remove());
    const via = network.viaHub;
    return runInside(scratch, reporter, via, ['secure-cluster'], {
      [insideVariable]: network.name,
    });
  }
  exitWithParent();
  const network = new Network(inside, machineCount, subnet);
  const site = new Site(scratch, network);
  await startMinio(scratch, `${network.hubIp}:9000`, 'bucket', site.bucketEnv, network.viaHub);

  const { applicationUri, keptFile } = await setUp(site, reporter);
  const stopWriting = await startApplication(applicationUri, reporter);
  const first = await verifyCertificate(site, toHost(1));
  const secret = readSecret(keptFile);
  const waitForWatcherClosed = await loseWatcher(site, network, { machine: 8, secret }, reporter);
  await checkProtocols(site, secret, reporter);
  await checkPrometheus(site, scratch, reporter);
  await checkStrangers(site, 5, reporter);

  site.lose(3);
  site.startServer(4, keptFile);
  const { tookMs } = await waitForVoters(site, [1, 2, 4]);
  reporter.result(`${toHost(4)} replaced ${toHost(3)} after ${tookMs} ms, without an operator`);

  await pause(first.expiryMs + 1000 - Date.now());
  const renewed = await verifyCertificate(site, toHost(1));
  expect(renewed.serial !== first.serial, 'the node has issued another certificate');
  await verifyCertificate(site, toHost(4));
  await site.run('application', `doozer cat ${canary.path}`, { DOOZER_URI: applicationUri });
  reporter.result('new connections succeed after the first certificate has expired');

  await waitForWatcherClosed();
  const count = await stopWriting();

  const listIds = async () =>
    (await site.run('operator', '. ./prod.env; doozer members')).match(/^\w+/gm)?.sort().join();
  const ids = await listIds();
  await cutPower(site, network, keptFile);
  const powered = await waitForVoters(site, [1, 2, 4]);
  reporter.result(`after a power cut, healthy ${powered.tookMs} ms after the late network`);
  network.setHost(3, movedHost);
  const moved = await waitForVoters(site, [1, 2, movedHost]);
  expect((await listIds()) === ids, 'the members keep their ids');
  reporter.result(`a running server followed its address after ${moved.tookMs} ms`);

  await waitForBackup(site);
  await restore(site, keptFile, applicationUri, count, reporter);
};

async function setUp(
  site: Site,
  reporter: Reporter,
): Promise<{ readonly applicationUri: string; readonly keptFile: string }> {
  await site.run('operator', readCommands(firstCluster, 'doozer init prod'));
  const keptFile = `${site.read('operator', 'prod.yaml')}etcd: 0.0.0.0\n`;
  for (const machine of [1, 2, 3]) site.startServer(machine, keptFile);
  const { tookMs } = await waitForVoters(site, [1, 2, 3]);
  reporter.result(`three servers were healthy after ${tookMs} ms`);
  const output = await site.run('operator', readCommands(firstCluster, 'doozer access add'));
  expect(output.includes('can fail     1 of 3 voters'), 'the status is as the manual says');
  const [applicationUri = ''] = /^doozers:\S+$/m.exec(output) ?? [];
  expect(applicationUri !== '', '"access add" prints a URI');
  const health = readCommands('etcd/replace-etcd.md', 'etcdctl --endpoints');
  await site.run('operator', health, { SECRET: readSecret(keptFile) });
  return { applicationUri, keptFile };
}

const readSecret = (config: string): string => /^secret: '(\w+)'$/m.exec(config)?.[1] ?? '';

function waitForVoters(site: Site, machines: readonly number[]) {
  const expected = machines.map((machine) => `${toHost(machine)}:8046`).join();
  const isComplete = async () => {
    const output = await site.run('operator', '. ./prod.env; doozer status --json');
    const { failureTolerance, members, openAccess } = JSON.parse(output) as ClusterStatus;
    const voters = members.filter(({ part }) => part === 'voter' || part === 'leader');
    const addresses = voters.map(({ address }) => address).sort();
    expect(addresses.join() === expected && failureTolerance === 1 && openAccess === null, output);
    return true;
  };
  return until(`a healthy cluster of ${expected}`, 90_000, isComplete, 1000);
}

/** Writes with nothing but `uri`. Returns a function that stops, and resolves with the last value. */
async function startApplication(uri: string, reporter: Reporter): Promise<() => Promise<number>> {
  const client = await connect(uri);
  await client.set(canary.path, canary.text);
  const denial = await client.set('/other', '').then(String, errorMessage);
  expect(denial.includes('permission denied'), `the application has only its own files: ${denial}`);
  const failures: string[] = [];
  let isStopping = false;
  const writing = (async () => {
    let count = 0;
    for (; !isStopping; await pause(20))
      await client
        .set('/shop/count', String(++count))
        .catch((error: unknown) => failures.push(errorMessage(error)));
    return count;
  })();
  return async () => {
    isStopping = true;
    const count = await writing;
    await client.close();
    reporter.result(`${failures.length} of ${count} writes failed`);
    expect(failures.length === 0, `no write fails: ${failures.slice(0, 3).join('; ')}`);
    return count;
  };
}

/** Waits until the backup has a change that was made after the call. */
async function waitForBackup(site: Site): Promise<void> {
  const startMs = Date.now();
  const isCurrent = async () => {
    const script = '. ./prod.env; doozer put /marker ""  >&2; doozer backup status --json';
    const { newest } = JSON.parse(await site.run('operator', script)) as { newest: string };
    return Date.parse(newest) > startMs || null;
  };
  await until('the backup to catch up', 30_000, isCurrent, 1000);
}

/** Loses every machine twice: the first successors have new addresses, and the next have the same. */
async function restore(
  site: Site,
  keptFile: string,
  oldUri: string,
  count: number,
  reporter: Reporter,
): Promise<void> {
  const machines = [6, 7, 8];
  const move = (text: string): string =>
    text.replace(/\b10\.0\.0\.([123])\b/g, (_, number: string) => toHost(Number(number) + 5));
  const config = move(keptFile);
  const expectRestored = async (how: string): Promise<void> => {
    for (const machine of machines) site.startServer(machine, config);
    const { tookMs } = await waitForVoters(site, machines);
    const env = { DOOZER_URI: move(oldUri) };
    const stored = await site.run('application', 'doozer cat /shop/count', env);
    expect(stored.trim() === String(count), `the last write, ${count}, is restored: ${stored}`);
    await site.run('application', 'doozer put /shop/restored yes', env);
    reporter.result(`restored from the kept file ${how}, healthy after ${tookMs} ms`);
  };

  for (const machine of [1, 2, 4, 'operator']) site.lose(machine);
  const [certificate = ''] = /-----BEGIN CERTIFICATE.*?END CERTIFICATE-----/s.exec(config) ?? [];
  site.write('operator', 'ca.pem', `${certificate.replaceAll('\n  ', '\n')}\n`);
  const uri = `doozers:?ca=${toHost(6)}&tlsca=ca.pem&sk=${readSecret(config)}`;
  site.write('operator', 'prod.env', `export DOOZER_URI='${uri}'\n`);
  site.write(6, 'prod.yaml', config);
  const command = readCommands('reference/init.md', 'doozerd restore');
  await site.run(6, command.replace('--replace', '--force --replace'));
  await expectRestored('at new addresses');

  await waitForBackup(site);
  for (const machine of machines) site.lose(machine);
  await expectRestored('at the same addresses, without a command');
}
