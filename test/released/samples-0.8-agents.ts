// The checks of the formats that 0.8.0 introduced for services, the gateway and `doozer run`.

import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { parseInstance } from '../../src/core/services/index.ts';
import { eventually } from '../support/until.ts';
import { parseLines, setClock } from './sample-support.ts';
import { relocateStore } from './samples-0.7-runs.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.8.0', ...options, run });

const doozer = 'doozer -a 127.0.0.1:15191';
const openServices = (sandbox, directory = 'services') =>
  sandbox.open('services', 15191, directory);

sample(
  'a node has its instances and the records of a run',
  { needs: ['services'] },
  async (sandbox) => {
    const client = await openServices(sandbox);
    await sandbox.expectFiles(client, 'services');
    for (const { instance, name } of parseLines(
      sandbox.read('expected-services-instances.jsonl'),
    )) {
      expect(parseInstance((await client.get(`/service/${name}/a`)).body)).toMatchObject(instance);
      expect((await client.service(name)).endpoints).toMatchObject(
        instance.portTaken ? [] : [{ address: instance.address }],
      );
    }
    expect((await client.get('/run/shop/last')).text().trim()).toBe(
      sandbox.read('expected-shop-last.json').trim(),
    );
    expect((await client.get('/run/shop/length')).text()).toBe(
      sandbox.read('expected-shop-length.txt'),
    );
  },
);

async function request(port, host, path) {
  const options = { host: '127.0.0.1', port, path, headers: { host }, agent: false };
  const [response] = await once(get(options), 'response');
  return [response.statusCode, await text(response)];
}

sample(
  'a gateway serves its inherited and held instances, but not a taken port',
  { needs: ['services'] },
  async (sandbox) => {
    for (const port of [15195, 15196, 15197]) {
      const instance = createServer(({ url }, response) => response.end(`${port} ${url}`));
      await once(instance.listen(port, '127.0.0.1'), 'listening');
      onTestFinished(() => instance.close());
    }
    const client = await openServices(sandbox);
    // Only the cluster has this route, so it shows when the gateway has read the cluster's table.
    await client.setJson('/route/new.example', { '/': 'old' });
    sandbox.start(
      'current',
      `${doozer} gateway -l 127.0.0.1:15192 -admin 127.0.0.1:15193 -table services-table`,
      setClock(JSON.parse(sandbox.lines('services-table')[1]).confirmedAtMs),
    );
    await eventually(async () => {
      expect(await request(15192, 'new.example', '/')).toEqual([200, '15195 /']);
      expect(await request(15192, 'held.example', '/')).toEqual([200, '15196 /']);
    });
    expect(await request(15192, 'old.example', '/shop/a')).toEqual([200, '15195 /a']);
    expect((await request(15192, 'taken.example', '/'))[0]).toBe(503);
    const [, inherited] = await request(15193, '127.0.0.1', '/inherited');
    expect(JSON.parse(inherited)).toEqual(
      JSON.parse(sandbox.read('expected-services-inherited.json')),
    );
  },
);

/** Starts a run, and resolves once it has printed `pattern`. */
export async function runUntil(sandbox, flags, pattern, name = 'shop') {
  const program = ['sh', '-c', 'echo program started; exec sleep 1000'];
  const run = sandbox.start('current', [
    ...`${doozer} run ${flags} ${name} --`.split(' '),
    ...program,
  ]);
  await eventually(() => expect(run.output).toMatch(pattern));
  return run;
}

export const started = /^program started/m;

for (const [title, state, directory] of [
  ['continues on its machine', 'shop-state', 'shop-data'],
  ['is loaded on another machine', 'other-state', 'other-data'],
])
  sample(
    `a run whose record names its store ${title}`,
    { needs: ['services', 'keep-shop', 'shop-state', 'shop-data'], isSlow: state === 'shop-state' },
    async (sandbox) => {
      const client = await openServices(sandbox);
      relocateStore(sandbox, 'shop-data');
      await client.revoke((await client.get('/run/shop/length')).lease);
      await runUntil(
        sandbox,
        `--one --length 5m --state ${state} --keep ${directory}=keep-shop`,
        started,
      );
      expect(sandbox.read(`${directory}/a.txt`)).toBe('saved\n');
      expect(await client.getJson('/run/shop/last')).toMatchObject({ number: 2 });
    },
  );

sample(
  'a run without the recorded store refuses to stand by',
  { needs: ['services'], isSlow: true },
  async (sandbox) => {
    await openServices(sandbox);
    await runUntil(sandbox, '--one --length 5m --state other-state', '--keep DIR=/srv/keep-shop');
  },
);

sample(
  'a standby has its refusal, and waits for the longest lease in another cluster',
  { needs: ['refused-state'], isSlow: true },
  async (sandbox) => {
    await openServices(sandbox, 'none');
    const { out } = await sandbox.run('current', `${doozer} --json run --state refused-state shop`);
    expect(out).toContain(JSON.parse(sandbox.read('expected-refused-record.json')).refusal);
    await runUntil(sandbox, '--one --length 5m --state refused-state', /to expire \((1 ?d|24 ?h)/);
  },
);

sample(
  'a kept directory waits for a choice with its former store, and starts with its present one',
  { needs: ['switched', 'keep-former', 'keep-current'] },
  async (sandbox) => {
    relocateStore(sandbox, 'switched');
    const flags = '--local --state state --keep switched=';
    const waiting = await runUntil(sandbox, `${flags}keep-former`, '--choose');
    await waiting.stop();
    expect(waiting.output).not.toMatch(started);
    await runUntil(sandbox, `${flags}keep-current`, started);
    expect(sandbox.read('switched/a.txt')).toBe(sandbox.read('expected-switched.txt'));
  },
);
