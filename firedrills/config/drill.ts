import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createPrng, must, type Prng } from '../../src/base/index.ts';
import type { ConfigProgram } from '../../src/protocol/native/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { parseDrillOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import { makeMistakes } from './mistakes.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const path = '/config/shop.yaml';
const places = [0, 1, 2];
const serviceFile = fileURLToPath(new URL('./service.ts', import.meta.url));
/** Only the first version of the service accepts more workers than `strictMax`. */
const [laxMax, strictMax] = [1_000_000, 100_000];
/** A fault starts this long after the command at most, which spans its check, write and confirmation. */
const faultDelayMsMax = 900;

type Service = { readonly name: string; readonly program: Program };
type Result = {
  readonly status: number | null;
  readonly isWritten: boolean;
  readonly programs: readonly ConfigProgram[];
};
/** Injects a fault, and resolves with the function that repairs it. */
type Fault = (place: number) => Promise<() => unknown>;

class Shop {
  readonly #scratch: Scratch;
  readonly cluster: DrillCluster;
  readonly nodes: Doozerd[];
  /** The service that prefers each node. */
  readonly services: Service[] = [];
  readonly #programByName = new Map<string, Program>();
  #workersMax = laxMax;
  stored = 0;

  constructor(scratch: Scratch, cluster: DrillCluster, nodes: Doozerd[]) {
    this.#scratch = scratch;
    this.cluster = cluster;
    this.nodes = nodes;
  }

  async startService(place: number): Promise<void> {
    const name = `shop-${this.#programByName.size}`;
    const addresses = places.map((i) => this.cluster.address((place + i) % places.length));
    const cacheFile = join(this.#scratch.folder, `cache-${place}`);
    const words = [
      process.execPath,
      serviceFile,
      name,
      path,
      String(this.#workersMax),
      cacheFile,
      ...addresses,
    ];
    const program = new Program(this.#scratch, name, words);
    this.#programByName.set(name, program);
    this.services[place] = { name, program };
    await until(`${name} starts`, 10_000, () => this.readValues(name).at(0) ?? null);
  }

  readValues(name: string): number[] {
    const { output } = must(this.#programByName.get(name), 'a listed program must be a service');
    return Array.from(output.matchAll(/^using (\d+)$/gm), ([, workers]) => Number(workers));
  }

  #programAt(place: number): Program {
    return must(this.services[place], 'each place must have a service').program;
  }

  readonly faults: Readonly<Record<string, Fault>> = {
    none: async () => () => undefined,
    'killed service': async (place) => {
      await this.#programAt(place).stop('SIGKILL');
      return () => this.startService(place);
    },
    'frozen service': async (place) => {
      this.#programAt(place).signal('SIGSTOP');
      return () => this.#programAt(place).signal('SIGCONT');
    },
    'killed node': async (place) => {
      await this.nodes[place]?.kill();
      return () => this.nodes.splice(place, 1, this.cluster.start(place));
    },
    'frozen node': async (place) => {
      this.nodes[place]?.signal('SIGSTOP');
      return () => this.nodes[place]?.signal('SIGCONT');
    },
    deployment: async (place) => {
      const old = this.#programAt(place);
      this.#workersMax = strictMax;
      await this.startService(place);
      await old.stop('SIGTERM');
      return () => undefined;
    },
  };

  /** Runs `config set` through a node that the fault at `place` spares. */
  async set(value: string, place: number): Promise<Result> {
    const words = ['config', 'set', path, 'workers', value, '--json', '--wait', '2s'];
    const { status, stderr, stdout } = await this.cluster.doozer(
      [(place + 1) % places.length],
      words,
    );
    expect(stdout !== '', `config set prints its result (${stderr.trim()})`);
    const { programs, written } = JSON.parse(stdout) as Pick<Result, 'programs'> & {
      written: boolean;
    };
    return { status, isWritten: written, programs };
  }

  /** Waits until the cluster lists all services as current, and they use the stored value. */
  async settle(): Promise<void> {
    await until('all services are current', 20_000, async () => {
      const { status, stdout } = await this.cluster.doozer(places, [
        'config',
        'status',
        '--wait',
        '1s',
      ]);
      const isListed = this.services.every(({ name }) => stdout.includes(`${name} `));
      return (status === 0 && isListed) || null;
    });
    const { stdout } = await this.cluster.doozer(places, ['config', 'get', path, 'workers']);
    expect(
      stdout === `${this.stored}\n`,
      `the last reported write, ${this.stored}, is stored, not ${stdout}`,
    );
    for (const { name } of this.services)
      expect(
        this.readValues(name).at(-1) === this.stored,
        `${name} uses ${this.stored}, as its status says`,
      );
  }
}

/** Changes the setting during a fault, and checks every claim of the command at the moment it exits. */
async function runRound(
  shop: Shop,
  prng: Prng,
  fault: Fault,
  place: number,
  value: string,
): Promise<Result> {
  const before = [...shop.services];
  const injected = pause(prng.below(faultDelayMsMax)).then(() => fault(place));
  const result = await shop.set(value, place);
  const { isWritten, programs, status } = result;
  const users = isWritten ? programs.filter(({ verdict }) => verdict === 'accepts') : [];
  for (const { name } of users)
    expect(
      shop.readValues(name).includes(Number(value)),
      `${name} uses ${value}, as the command says`,
    );
  expect(
    isWritten === (status !== 1),
    `the exit status ${status} says whether ${value} was written`,
  );
  expect(!isWritten || Number(value) <= strictMax, `the invalid value ${value} is not written`);
  if (status === 0) {
    for (const [i, { name }] of before.entries())
      expect(i === place || users.some((user) => user.name === name), `a success includes ${name}`);
  }
  if (isWritten) shop.stored = Number(value);
  await (await injected)();
  await shop.settle();
  return result;
}

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { seconds, seed } = parseDrillOptions(argv);
  reporter.seed = seed;
  const prng = createPrng(seed);
  const cluster = await DrillCluster.plan(scratch, places.length);
  const shop = new Shop(scratch, cluster, await cluster.startThreeVoters(reporter));
  await cluster.doozer(places, ['config', 'apply', path], 'workers: 0\n');
  await Promise.all(places.map((place) => shop.startService(place)));
  await shop.settle();

  const results: Result[] = [];
  const change = async (
    name: string,
    place: number,
    value = String(results.length + 1),
  ): Promise<void> => {
    const result = await runRound(
      shop,
      prng,
      must(shop.faults[name], 'the fault must exist'),
      place,
      value,
    );
    const verdicts = result.programs.map(({ verdict }) => verdict).join(', ');
    reporter.log(
      `${value} with the fault "${name}" at ${place}: status ${result.status} (${verdicts})`,
    );
    results.push(result);
  };
  for (const place of places) {
    await change('deployment', place);
    // Only the new version rejects this.
    await change('none', place, String(strictMax + 1));
  }
  const endMs = nowMs() + seconds * 1000;
  do {
    for (const name of Object.keys(shop.faults))
      await change(name, prng.below(places.length), prng.below(4) === 0 ? 'four' : undefined);
  } while (nowMs() < endMs);

  await makeMistakes(scratch, cluster, places);
  await restartInTrouble(shop);
  const count = (status: number): number =>
    results.filter((result) => result.status === status).length;
  expect(count(0) > 0, 'at least one change is confirmed by all');
  reporter.result(
    `${results.length} changes: ${count(0)} in use by all, ${count(3)} reported as unconfirmed, ${count(1)} not written`,
  );
}

/** A service starts with the last valid value while the stored one is invalid, and as the nodes go down. */
async function restartInTrouble(shop: Shop): Promise<void> {
  await shop.cluster.doozer(places, ['put', path, 'workers: four', '--force']);
  for (const lost of [[], [1, 2], [0]]) {
    for (const place of lost) await shop.nodes[place]?.kill();
    await shop.services[0]?.program.stop('SIGKILL');
    await shop.startService(0);
    const values = shop.readValues(shop.services[0]?.name ?? '');
    expect(
      values.join() === String(shop.stored),
      `a restarted service uses ${shop.stored}, not ${values.join()}`,
    );
  }
}
