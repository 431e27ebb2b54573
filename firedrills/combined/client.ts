// An application: `client.ts PACKAGE`. It writes files, takes keys and a lock, changes and follows a
// document, adds and runs jobs, stores sessions, sends requests through the gateway, and records each result.
import { randomBytes } from 'node:crypto';
import { lookup, Resolver } from 'node:dns/promises';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { hasQueueAndStores, releasedLibrary, releasedStores } from '../support/released.ts';
import { pause } from '../support/wait.ts';
import { record, sharedMs } from './records.ts';
import { runSession } from './session.ts';

const intervalMs = 1000;
const timeoutMs = 10_000;
const self = `${process.env['DRILL_HOST']}-${randomBytes(3).toString('hex')}`;
let count = 0;

async function repeat(name: string, step: () => Promise<void>): Promise<never> {
  for (let last = ''; ; await pause(intervalMs)) {
    const result = await step().then(() => 'works', String);
    if (result !== last) console.log(`${Math.round(sharedMs())} ${name}: ${result}`);
    last = result;
  }
}

async function isListed(service: string, address: string): Promise<boolean> {
  const resolver = new Resolver({ timeout: 1000, tries: 1 });
  resolver.setServers([`${(await lookup('gateway.test', 4)).address}:8053`]);
  const listed = await resolver.resolve4(`${service}.service.doozer`).catch((): string[] => []);
  return listed.includes(address);
}

function callRepeatedly(wanted: string): Promise<never> {
  /** The other services that have responded, by address. */
  const strangers = new Map<string, string>();
  return repeat(wanted, async () => {
    const listed = new Map<string, string>();
    for (const [address, service] of strangers)
      if (await isListed(service, address)) listed.set(address, service);
    const order = `${self}-${count++}`;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = {
        method: wanted === 'shop' ? 'POST' : 'GET',
        family: 4,
        headers: { host: `${wanted}.example` },
        signal: AbortSignal.timeout(timeoutMs),
      };
      get(`http://gateway.test/${order}`, options, resolve).on('error', reject);
    });
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body.trim()}`);
    const [service = '', address = '', server = ''] = body.split(' ');
    const wasListed = listed.get(address) === service;
    record({ kind: 'response', wanted, service, address, wasListed, order, server });
    if (service !== wanted) strangers.set(address, service);
    else strangers.delete(address);
  });
}

void callRepeatedly('web');
void callRepeatedly('shop');

const installed = process.argv[2] ?? '';
const { connect } = await releasedLibrary(installed);
void repeat('connect', async () => {
  const client = await connect({ client: 'app' });
  void repeat('write', async () => {
    const id = `${self}-${count++}`;
    await client.set(`/app/writes/${id}`, '');
    record({ kind: 'write', id });
    await client.set('/app/config.yaml', `edition: ${Math.round(sharedMs())}`);
  });
  for (const form of ['number', 'short'] as const) {
    const keys = client.keys(form, { form });
    void repeat(form, async () => {
      const startMs = sharedMs();
      const key = String(await keys.next());
      record({ kind: 'key', form, key, tookMs: sharedMs() - startMs });
    });
  }
  void repeat('lock', () =>
    client.withLock('/app/lock', async (lock) => {
      const fromMs = sharedMs();
      await pause(intervalMs);
      const untilMs = sharedMs();
      if (!lock.isLost) record({ kind: 'lock', token: lock.token, fromMs, untilMs });
    }),
  );
  if (hasQueueAndStores(installed)) {
    const queue = client.queue<string>('/app/queue');
    void repeat('job-added', async () => {
      const id = `${self}-${count++}`;
      await queue.add(id, { group: self });
      record({ kind: 'job-added', id });
    });
    void repeat('job', () =>
      queue.work(async ({ data }) => record({ kind: 'job', id: data }), { concurrency: 4 }),
    );
    const sessions = (await releasedStores(installed)).sessionStore(client, '/app/sessions');
    void repeat('session', async () =>
      record({ kind: 'session', wrongResult: await runSession(sessions, `${self}-${count++}`) }),
    );
  }
  await repeat('document', async () => {
    const validate = (value: unknown) => ({ value: value as { edition: number } });
    const schema = { '~standard': { version: 1, vendor: 'drill', validate } } as const;
    const config = await client.config('/app/config.yaml', schema);
    record({ kind: 'document', edition: config.value.edition });
    for await (const { edition } of config.changes()) record({ kind: 'document', edition });
  });
});
