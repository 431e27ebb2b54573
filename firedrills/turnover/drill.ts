import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { CannotRun } from '../support/cannot-run.ts';
import { DrillCluster } from '../support/cluster.ts';
import type { AcknowledgedWrite } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { type Doozerd, freePorts, type Scratch } from '../support/processes.ts';
import { verifyAcknowledged } from '../support/read-back.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux', 'unshare'],
  inAll: 'alone',
  timeoutMs: standardTimeoutMs,
};

const name = 'servers.test';
const withinMs = 30_000;
const toIp = (index: number): string => `127.0.46.${index + 1}`;

/** Machines whose resolver lists the running ones under one name. */
class Group {
  readonly cluster: DrillCluster;
  readonly running = new Map<number, Doozerd>();
  readonly #hostsFile: string;
  readonly #via: readonly string[];

  constructor(scratch: Scratch, port: number) {
    this.#hostsFile = join(scratch.folder, 'hosts');
    writeFileSync(this.#hostsFile, '');
    const mount = ['-rm', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', this.#hostsFile];
    if (spawnSync('unshare', [...mount, 'true']).status !== 0)
      throw new CannotRun('needs permission to create user and mount namespaces');
    this.#via = ['env', 'RESOLV_MULTI=on', 'unshare', ...mount];
    const addresses = Array.from({ length: 12 }, (_, index) => `${toIp(index)}:${port}`);
    const args = `--seed ${name}:${port} --min-voters 5 --member-timeout 10 --hand-over-slot`;
    this.cluster = DrillCluster.at(scratch, addresses, ...args.split(' '), '--log-level', 'info');
  }

  get indexes(): number[] {
    return [...this.running.keys()];
  }

  start(indexes: readonly number[], args: readonly string[] = ['--seed-count', '5']): void {
    const lines = [...this.indexes, ...indexes].map((index) => `${toIp(index)} ${name}\n`);
    // Overwriting in place keeps the mounts, and no lookup sees an empty file.
    writeFileSync(this.#hostsFile, lines.join('').padEnd(1024, '\n'), { flag: 'r+' });
    for (const index of indexes) {
      this.cluster.viaAt.set(index, this.#via);
      this.cluster.argsAt.set(index, args);
      this.running.set(index, this.cluster.start(index));
    }
  }

  async stop(indexes: readonly number[], signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const nodes = indexes.flatMap((index) => this.running.get(index) ?? []);
    for (const index of indexes) this.running.delete(index);
    for (const node of nodes) node.signal(signal);
    for (const node of nodes)
      expect(((await node.ended) ?? 0) === 0, `${node.address} exits with status 0`);
  }

  /** Returns the indexes of the voters, or none during a change. */
  async listVoters(): Promise<number[]> {
    const { cluster } = this;
    const { membership } = await cluster.withClient(this.indexes, (client) =>
      client.admin.members(),
    );
    const { addresses, outgoing, voters } = membership;
    return outgoing ? [] : voters.map((id) => cluster.addresses.indexOf(addresses.get(id) ?? ''));
  }

  /** Waits until the running nodes are the members of one healthy cluster with five voters. */
  async waitUntilHealthy(): Promise<number> {
    const check = async (): Promise<true> => {
      const { status, stdout } = await this.cluster.doozer(this.indexes, ['status', '--json']);
      const report = JSON.parse(stdout) as { failureTolerance: number; members: unknown[] };
      const isComplete = report.members.length === this.running.size;
      expect(status === 0 && report.failureTolerance === 2 && isComplete, stdout);
      return true;
    };
    return (await until('a healthy cluster that may lose two voters', withinMs, check, 500)).tookMs;
  }
}

type Load = {
  readonly acknowledged: AcknowledgedWrite[];
  failures: number;
  slowestMs: number;
  isStopped: boolean;
};

async function write(client: Client, prefix: string, load: Load): Promise<void> {
  for (let n = 0; !load.isStopped; n++) {
    const [path, value, startMs] = [`${prefix}/${n}`, `${n}`, nowMs()];
    try {
      load.acknowledged.push({
        path,
        value,
        rev: await client.set(path, value, { ifAbsent: true }),
      });
    } catch {
      load.failures++;
    }
    load.slowestMs = Math.max(load.slowestMs, Math.round(nowMs() - startMs));
    await pause(40);
  }
  await client.close();
}

async function bootstrap(group: Group, reporter: Reporter): Promise<void> {
  const first = [0, 1, 2, 3, 4];
  group.start(first, []);
  for (const [index, { address, logFile }] of group.running) {
    const hasReason = () => readFileSync(logFile, 'utf8').includes('set --seed-count') || null;
    await until(`${address} to ask for --seed-count`, withinMs, hasReason);
    const { belongs } = await group.cluster.withClient([index], (client) => client.admin.home());
    expect(!belongs, `${address} has no cluster`);
  }
  await group.stop(first, 'SIGKILL');
  group.start(first);
  reporter.log(`five nodes formed one cluster in ${await group.waitUntilHealthy()} ms`);
}

async function replaceAll(group: Group, reporter: Reporter): Promise<void> {
  const leader = await group.cluster.leader(group.indexes);
  await group.stop([leader, (leader + 1) % 5], 'SIGKILL');
  group.start([5, 6]);
  reporter.log(`two killed voters were replaced in ${await group.waitUntilHealthy()} ms`);

  const old = group.indexes;
  group.start([7, 8, 9, 10, 11]);
  await group.waitUntilHealthy();
  for (const batch of [old.slice(0, 1), old.slice(1, 2), old.slice(2)]) {
    const startMs = nowMs();
    await group.stop(batch, 'SIGTERM');
    const tookMs = Math.round(nowMs() - startMs);
    const live = (await group.listVoters()).filter((index) => group.running.has(index));
    expect(live.length === 5, `five running nodes vote, not ${live.length}`);
    reporter.log(`${batch.length} of the old voters handed over and exited in ${tookMs} ms`);
  }
  await group.waitUntilHealthy();
}

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const [port = 0] = await freePorts(1);
  const group = new Group(scratch, port);
  await bootstrap(group, reporter);
  // The clients must learn of all later machines from the cluster.
  const addresses = group.indexes.map((index) => group.cluster.address(index));
  const clients = await Promise.all(Array.from({ length: 4 }, () => connect({ addresses })));
  const load: Load = { acknowledged: [], failures: 0, slowestMs: 0, isStopped: false };
  const writers = clients.map((client, i) => write(client, `/written/${i}`, load));
  try {
    await replaceAll(group, reporter);
    for (const client of clients) await client.set('/last', 'x');
  } finally {
    load.isStopped = true;
    await Promise.all(writers);
  }
  const { acknowledged, failures, slowestMs } = load;
  for (const { address } of group.running.values()) await verifyAcknowledged(address, acknowledged);
  reporter.log(
    `all ${acknowledged.length} acknowledged writes are on every node; ${failures} failed, and the slowest took ${slowestMs} ms`,
  );
}
