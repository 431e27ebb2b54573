import { join } from 'node:path';
import type { Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { readBlock, readCommands, type Site } from './site.ts';

type Vector = { readonly data: { readonly result: readonly unknown[] } };

const page = 'operations/metrics.md';
/** The drill runs in its own network namespace, where the port is free. */
const address = '127.0.0.1:9090';

/** Runs Prometheus with the manual's configuration until it has scraped all three servers. */
export async function checkPrometheus(
  site: Site,
  scratch: Scratch,
  reporter: Reporter,
): Promise<void> {
  await site.run('operator', readCommands(page, 'doozer access add prometheus'));
  site.write('operator', 'prometheus.yml', readBlock(page, 'yaml', 'scrape_configs'));
  const prometheus = new Program(scratch, 'prometheus', [
    'prometheus',
    `--config.file=${join(site.directory('operator'), 'prometheus.yml')}`,
    '--storage.tsdb.path=prometheus-data',
    `--web.listen-address=${address}`,
  ]);
  const query = encodeURIComponent('doozer_ready{job="doozer", cluster="prod"} == 1');
  const hasAll = async () => {
    const response = await fetch(`http://${address}/api/v1/query?query=${query}`);
    const { length } = ((await response.json()) as Vector).data.result;
    expect(length === 3, `Prometheus has the metrics of 3 servers, not ${length}`);
    return true;
  };
  await until('Prometheus to scrape all servers', 90_000, hasAll, 1000);
  await prometheus.stop('SIGKILL');
  reporter.result("Prometheus scrapes 3 of 3 servers with the manual's configuration");
}
