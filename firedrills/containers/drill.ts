import { randomBytes } from 'node:crypto';
import type { Drill } from '../run.ts';
import { startMinio } from '../support/minio.ts';
import { hubIp, Network } from '../support/network.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Program } from '../support/programs.ts';
import type { Reporter } from '../support/reporter.ts';
import { run } from '../support/root.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import {
  type ContainerSpec,
  type Pod,
  readComposeService,
  readImage,
  readPods,
} from './manifests.ts';
import { Runtime } from './runtime.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'bwrap', 'curl', 'minio'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const secret = randomBytes(24).toString('hex');
const storeUrl = `http://${hubIp}:9000`;
const backupSecret = {
  DOOZERD_BACKUP: 's3://bucket/doozer',
  DOOZERD_RESTORE_WAIT: '3s',
  AWS_ENDPOINT_URL: storeUrl,
  AWS_REGION: 'us-east-1',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ACCESS_KEY_ID: 'drill',
  AWS_SECRET_ACCESS_KEY: randomBytes(12).toString('hex'),
};
/** How long the names of restarted containers still resolve to their old addresses. */
const staleDnsMs = 3000;

export const drill: Drill = async (scratch, reporter) => {
  const network = Network.make(6);
  scratch.atEnd(async () => network.remove());
  const runtime = new Runtime(scratch, network);
  await startMinio(scratch, `${network.hubIp}:9000`, 'bucket', backupSecret, network.viaHub);
  await runKubernetes(runtime, network, reporter);
  await runCompose(runtime, reporter);
};

async function runKubernetes(
  runtime: Runtime,
  network: Network,
  reporter: Reporter,
): Promise<void> {
  const doozer = { secret, 'backup-key': randomBytes(32).toString('base64') };
  const pods = readPods('prod', { doozer, 'doozer-backup': backupSecret });
  const group = new Group(runtime, pods);
  const probe = (i: number, kind: keyof Pod['probes']): number =>
    httpStatus(network, `http://${network.hosts[group.places[i] ?? 0]}:${pods[i]?.probes[kind]}`);
  const allPass = (kind: keyof Pod['probes']) =>
    until(
      `the ${kind} probes`,
      30_000,
      () => pods.every((_, i) => probe(i, kind) === 200) || null,
      250,
    );
  const step = async (what: string, action: () => Promise<void>): Promise<void> => {
    const startMs = nowMs();
    await action();
    await allPass('readiness');
    reporter.log(`Kubernetes, ${what}: ready after ${Math.round(nowMs() - startMs)} ms`);
    await group.verify();
  };

  await step('first start', async () => {
    await group.start([0, 1, 2]);
    await allPass('startup');
    await allPass('liveness');
    expect(probe(0, 'readiness') === 503, 'a pod is not ready before the backup is initialised');
    const key = ['--backup-key', '/run/secrets/doozer/backup-key'];
    await group.doozer('backup', 'init', ...key, backupSecret.DOOZERD_BACKUP);
  });
  await step('all pods deleted, new addresses', async () => {
    await group.stop('SIGTERM');
    await group.start([3, 4, 5], staleDnsMs);
  });
  await step("all pods killed, each other's addresses", async () => {
    await group.stop('SIGKILL');
    await group.start([4, 5, 3], staleDnsMs);
  });
  await step('rolling update', async () => {
    for (const i of [2, 1, 0]) {
      await group.stop('SIGTERM', [i]);
      await group.start(group.places.with(i, i), 0, [i]);
      await allPass('readiness');
    }
  });
  await step('one volume lost', async () => {
    await group.stop('SIGKILL', [1]);
    for (const pod of pods.slice(1, 2)) runtime.deleteVolumes(pod);
    await group.start([0, 4, 2], 0, [1]);
  });
  await step('all volumes lost', async () => {
    await group.stop('SIGTERM');
    for (const pod of pods) runtime.deleteVolumes(pod);
    await group.start([3, 1, 5]);
  });
  await group.stop('SIGTERM');
}

async function runCompose(runtime: Runtime, reporter: Reporter): Promise<void> {
  const service = (name: string) => readComposeService(name, { CLUSTER_SECRET: secret });
  await runtime.start(service('init-backup'), 0).finish();
  const group = new Group(runtime, ['doozer-1', 'doozer-2', 'doozer-3'].map(service));
  for (const places of [
    [0, 1, 2],
    [3, 4, 5],
  ]) {
    await group.start(places);
    await group.verify();
    await group.exec(readImage().healthCheck);
    await group.stop('SIGTERM');
    reporter.log(`Compose: healthy at the addresses ${places.join(', ')}`);
  }
}

/** The containers of one cluster. */
class Group {
  places: readonly number[] = [];
  readonly #runtime: Runtime;
  readonly #specs: readonly ContainerSpec[];
  readonly #running: Program[] = [];
  #written = '';

  constructor(runtime: Runtime, specs: readonly ContainerSpec[]) {
    this.#runtime = runtime;
    this.#specs = specs;
  }

  async start(places: readonly number[], dnsDelayMs = 0, which = [0, 1, 2]): Promise<void> {
    this.places = places;
    for (const [i, spec] of this.#specs.entries()) {
      if (which.includes(i)) this.#running[i] = this.#runtime.start(spec, places[i] ?? 0);
    }
    await pause(dnsDelayMs);
    this.#runtime.publish(this.#specs, places);
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL', which = [0, 1, 2]): Promise<void> {
    for (const i of which) this.#runtime.signal(this.places[i] ?? 0, signal);
    for (const i of which) {
      const status = await this.#running[i]?.ended;
      expect(signal === 'SIGKILL' || status === 0, `container ${i} exits with 0, not ${status}`);
    }
  }

  /** Runs a command as `kubectl exec` would in the first container. */
  exec(command: readonly string[]): Promise<string> {
    const [spec] = this.#specs;
    if (spec === undefined) throw new Error('there are no containers');
    return this.#runtime.start(spec, this.places[0] ?? 0, command).finish();
  }

  doozer(...args: string[]): Promise<string> {
    return this.exec(['doozer', ...args]);
  }

  /** Checks that three voters are healthy and have every earlier write, and writes once more. */
  async verify(): Promise<void> {
    const isHealthy = async () => {
      const status = await this.doozer('status');
      if (status.includes('1 of 3 voters')) return true;
      throw new Error(status);
    };
    await until('three healthy voters', 40_000, isHealthy, 1000);
    if (this.#written !== '') {
      const stored = (await this.doozer('cat', '/drill')).trim();
      expect(stored === this.#written, `/drill is "${this.#written}", not "${stored}"`);
    }
    this.#written += 'x';
    await this.doozer('put', '/drill', this.#written);
    await until('a healthy backup', 20_000, () => this.doozer('backup', 'status'), 1000);
  }
}

/** Sends a request from outside the containers, as the kubelet does. @throws without a response. */
function httpStatus(network: Network, url: string): number {
  const curl = [
    'curl',
    '-sS',
    '--noproxy',
    '*',
    '-m',
    '2',
    '-o',
    '/dev/null',
    '-w',
    '%{http_code}',
  ];
  return Number(run('ip', 'netns', 'exec', network.hub, ...curl, url));
}
