import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/connect/index.ts';
import { Campaign } from '../support/campaign.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import type { WorkerSettings } from './worker.ts';

export const drillPlan: DrillPlan = {
  needs: ['prometheus'],
  inAll: 'omitted',
  timeoutMs: () => 15 * minuteMs,
};

type Labels = Readonly<Record<string, string>>;

const dayMs = 86_400_000;
const outcomes = [
  { path: '/jobs/broken', state: 'failing', alert: 'DoozerJobFailing' },
  { path: '/jobs/hung', state: 'stuck', alert: 'DoozerJobOverdue' },
  { path: '/jobs/stopped', state: 'no process', alert: 'DoozerJobWithoutProcess' },
];

const untilTrue = (what: string, withinMs: number, isTrue: () => Promise<boolean>) =>
  until(what, withinMs, async () => (await isTrue()) || null, 1000);

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { addresses } = await Campaign.bootstrap(scratch, reporter, argv, { voters: 3 });
  const client = await connect({ addresses });
  scratch.atEnd(() => client.close());
  const query = await startPrometheus(scratch, addresses);

  const due = new Date();
  const expression = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  let count = 0;
  const start = (name: string, behaviour: WorkerSettings['behaviour'], cron = expression) => {
    const settings: WorkerSettings = {
      addresses,
      behaviour,
      expression: cron,
      path: `/jobs/${name}`,
    };
    const command = [
      process.execPath,
      join(import.meta.dirname, 'worker.ts'),
      JSON.stringify(settings),
    ];
    return new Program(scratch, `${name}-${++count}`, command);
  };
  const waitForProcess = (path: string) =>
    untilTrue(`a process of ${path}`, minuteMs, async () =>
      Boolean((await client.job(path).status())?.processes?.length),
    );

  // Each job has missed today's time. The hung one runs for yesterday first, so today's waits for it.
  for (const [name, days] of Object.entries({ hung: 1.5, broken: 0.5, deployed: 0.5 })) {
    const sinceMs = due.getTime() - days * dayMs;
    const times = { sinceMs, throughMs: sinceMs, openMs: null, nextMs: null };
    const record = { expression, timeZone: 'UTC', ...times, attempts: 0, last: null };
    await client.setJson(`/jobs/${name}/.schedule`, record);
  }
  start('hung', 'hangs');
  start('broken', 'throws');
  const stopped = start('stopped', 'works', `0 ${(due.getUTCHours() + 12) % 24} * * *`);
  await waitForProcess('/jobs/stopped');
  await stopped.stop('SIGKILL');

  let deployed = start('deployed', 'works');
  await untilTrue(
    'the deployed job to run',
    2 * minuteMs,
    async () => (await client.job('/jobs/deployed').status())?.state === 'running',
  );
  for (const signal of ['SIGTERM', 'SIGKILL', 'SIGTERM'] as const) {
    await deployed.stop(signal);
    await pause(15_000);
    deployed = start('deployed', 'works');
    await waitForProcess('/jobs/deployed');
    reporter.log(`deployed the healthy job after ${signal}`);
  }
  const { error } = await client.job('/jobs/deployed').trigger();
  expect(error === null, `a manual run succeeds, not with: ${error}`);

  for (const { alert, path, state } of outcomes) {
    const isFiring = async () =>
      (await query(`ALERTS{alertname="${alert}",alertstate="firing"}`)).length > 0;
    await untilTrue(`the alert ${alert}`, 9 * minuteMs, isFiring);
    const states = (await query(`doozer_job_state{path="${path}"}`)).map(
      (labels) => labels['state'],
    );
    expect(
      states.join() === [state, state, state].join(),
      `all nodes call ${path} ${state}, not ${states}`,
    );
    reporter.result(`${path} is "${state}", and ${alert} fires`);
  }
  const alarming = await query(
    'max_over_time(doozer_job_state{path="/jobs/deployed",state!~"waiting|running"}[1h])',
  );
  expect(
    alarming.length === 0,
    `the deployed job never needs attention: ${JSON.stringify(alarming)}`,
  );
  reporter.result('the job that was deployed three times never needed attention');
}

/** Starts Prometheus with the shipped rules, and returns a function that lists the series of a query. */
async function startPrometheus(
  scratch: Scratch,
  targets: readonly string[],
): Promise<(query: string) => Promise<Labels[]>> {
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const config = {
    global: { scrape_interval: '5s', evaluation_interval: '5s' },
    rule_files: [join(import.meta.dirname, '../../docs/operations/grafana/alerts.yml')],
    scrape_configs: [{ job_name: 'doozer', static_configs: [{ targets }] }],
  };
  writeFileSync(join(scratch.folder, 'prometheus.yml'), JSON.stringify(config));
  const options = ['--config.file=prometheus.yml', '--storage.tsdb.path=prometheus-data'];
  new Program(scratch, 'prometheus', ['prometheus', ...options, `--web.listen-address=${address}`]);
  const query = async (text: string): Promise<Labels[]> => {
    const response = await fetch(
      `http://${address}/api/v1/query?query=${encodeURIComponent(text)}`,
    );
    const { data } = (await response.json()) as { data: { result: { metric: Labels }[] } };
    return data.result.map(({ metric }) => metric);
  };
  const hasAll = async () => (await query('doozer_ready == 1')).length === targets.length;
  await untilTrue('Prometheus to scrape all nodes', 2 * minuteMs, hasAll);
  return query;
}
