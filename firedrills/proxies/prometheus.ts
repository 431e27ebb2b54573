import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CannotRun } from '../support/cannot-run.ts';
import { freePorts } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import { expect } from '../support/wait.ts';
import type { Follower, Setup } from './follower.ts';
import { readRecipe } from './recipes.ts';

type Labels = Readonly<Record<'instance' | 'job' | 'service', string>>;
type Targets = { readonly activeTargets: readonly { readonly labels: Labels }[] };
type Vector = { readonly result: readonly { readonly value: readonly [number, string] }[] };

/** Starts one Prometheus, and returns a follower for each of its two jobs. */
export async function startPrometheus({ admin, scratch }: Setup): Promise<Follower[]> {
  const path = findProgram('prometheus', "conda-forge's prometheus");
  if (/branch: debian/.test(execFileSync(path, ['--version'], { encoding: 'utf8' }))) {
    throw new CannotRun("needs conda-forge's prometheus, because Debian's has no Consul discovery");
  }
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const recipe = readRecipe('Prometheus', 'yaml', { '127.0.0.1:8049': admin });
  writeFileSync(join(scratch.folder, 'prometheus.yml'), `global: {scrape_interval: 5s}\n${recipe}`);
  new Program(scratch, 'prometheus', [
    path,
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=prometheus-data',
    `--web.listen-address=${address}`,
  ]);
  const get = async <T>(call: string): Promise<T> => {
    const response = await fetch(`http://${address}/api/v1/${call}`);
    return ((await response.json()) as { data: T }).data;
  };
  const sum = async (expression: string): Promise<number> => {
    const { result } = await get<Vector>(`query?query=${encodeURIComponent(`sum(${expression})`)}`);
    return Number(result[0]?.value[1] ?? 0);
  };
  const createFollower = (job: string, method: string): Follower => ({
    name: `Prometheus (${method})`,
    servers: async () => {
      const { activeTargets } = await get<Targets>(`targets?state=active&scrapePool=${job}`);
      const web = activeTargets.filter(
        ({ labels }) => labels.job === job && labels.service === 'web',
      );
      return web.map(({ labels }) => labels.instance);
    },
    verify: async () => {
      const up = `up{job="${job}"}[1d]`;
      const scrapes = await sum(`count_over_time(${up})`);
      const failures = await sum(`count_over_time(${up}) - sum_over_time(${up})`);
      expect(scrapes > 0 && failures === 0, `no scrape fails, but ${failures} of ${scrapes} did`);
      return `none of ${scrapes} scrapes failed`;
    },
  });
  return [createFollower('doozer', 'http_sd'), createFollower('doozer-consul', 'consul_sd')];
}
