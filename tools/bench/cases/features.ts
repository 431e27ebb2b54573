// Each feature through each interface, relative to its nearest plain operation. A figure is the CPU time of the client and
// the node together. The two sizes show whether a cost grows faster than the job.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { type Client, put, when } from '../../../src/client/connect/index.ts';
import { readCpuMs } from '../kernel.mjs';
import { connectTo, nodeEnv } from '../nodes.mjs';
import { start } from '../processes.mjs';
import { startCluster } from '../systems/start.mjs';

type Site = {
  readonly client: Client;
  readonly size: number;
  /** A directory for this measurement alone. */
  readonly own: string;
  readonly doozer: (line: string) => Promise<string>;
  readonly http: (method: string, path: string, body?: string) => Promise<void>;
};
type Work = (site: Site) => Promise<unknown>;
/** `prepare` is not measured. */
type Row = { readonly feature: Work; readonly plain: Work; readonly prepare?: Work };

const lanes = 16;
const schema = z.object({
  plan: z.string(),
  perSecond: z.number().positive(),
  hooks: z.array(z.string()),
});
const toDocument = (i: number): string =>
  `# tenant ${i}\nplan: ${['free', 'team', 'enterprise'][i % 3]}\nperSecond: ${1 + (i % 97)}\nhooks:\n  - https://t${i}.example/in\n`;
const toTenantPath = (i: number): string =>
  `/tenants/t${((i * 2654435761) >>> 0).toString(36)}.yaml`;

async function repeat(count: number, work: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: lanes }, run));
}

/** Makes `size` calls, each with a path of its own. */
const each =
  (call: (site: Site, path: string) => Promise<unknown>): Work =>
  (site) =>
    repeat(site.size, (i) => call(site, `${site.own}/${i}`));
const command =
  (line: string): Work =>
  ({ doozer, own }) =>
    doozer(line.replaceAll('OWN', own));

const set = each(({ client }, path) => client.set(path, 'value'));
const httpPut = each(({ http }, path) => http('PUT', `/v1/tree${path}`, 'value'));
const withLock = each(({ client }, path) => client.withLock(path, () => {}));
const copyTenants = command('cp -r /tenants OWN/from');
const readTenants = command('get --prefix /tenants/');

async function follow({ client }: Site): Promise<void> {
  for await (const _ of client.follow('/tenants/*.yaml')) return;
}

/** Stops the worker once every task has started. */
async function share({ client, own, size }: Site): Promise<void> {
  const [stop, started] = [new AbortController(), Promise.withResolvers<void>()];
  let count = 0;
  const task = ({ signal }: { readonly signal: AbortSignal }): Promise<unknown> => {
    if (++count === size) started.resolve();
    return new Promise((end) => signal.addEventListener('abort', end));
  };
  const sharing = client.share(own, { each: '/tenants/*.yaml' }, task, { signal: stop.signal });
  await Promise.race([sharing, started.promise]);
  stop.abort();
  await sharing;
}

/** Starts `size` schedules, and stops them once each has recorded its next time. */
async function schedule({ client, own, size }: Site): Promise<void> {
  const stop = new AbortController();
  const records = client.watch(`${own}/*/.schedule`, { from: client.floor + 1 });
  const options = { timeZone: 'Europe/Berlin', signal: stop.signal };
  const all = Array.from({ length: size }, (_, i) =>
    client.schedule(`${own}/${i}`, `${i % 60} 3 * * *`, () => {}, options),
  );
  let count = 0;
  for await (const _ of records) if (++count === size) break;
  stop.abort();
  await Promise.all(all);
}

const rows: Readonly<Record<string, Row>> = {
  'set with ttl': {
    plain: set,
    feature: each(({ client }, path) => client.set(path, 'value', { ifAbsent: true, ttl: '7d' })),
  },
  'transact with ttl': {
    plain: set,
    feature: each(({ client }, path) =>
      client.transact({
        compares: [when.absent(path)],
        ifTrue: [put(path, 'value', { ttl: '7d' })],
      }),
    ),
  },
  countInWindow: {
    plain: each(({ client }, path) => client.count(path, 1)),
    feature: each(({ client }, path) => client.countInWindow(path, 1, { ttl: '1h' })),
  },
  update: { plain: set, feature: each(({ client }, path) => client.update(path, () => 'value')) },
  withLock: { plain: set, feature: withLock },
  once: { plain: withLock, feature: each(({ client }, path) => client.once(path, () => {})) },
  schedule: { plain: withLock, feature: schedule },
  'share each': { plain: withLock, feature: share },
  configs: {
    plain: follow,
    feature: async ({ client }) => (await client.configs('/tenants/*.yaml', schema)).close(),
  },
  applyConfig: {
    plain: set,
    feature: each(({ client }, path) => client.applyConfig(`${path}.yaml`, toDocument(1))),
  },
  'HTTP PUT': { plain: set, feature: httpPut },
  'HTTP PUT with ttl': {
    plain: httpPut,
    feature: each(({ http }, path) => http('PUT', `/v1/tree${path}?ttl=7d`, 'value')),
  },
  'HTTP count with ttl': {
    plain: httpPut,
    feature: each(({ http }, path) =>
      http(
        'POST',
        '/v1/transaction',
        JSON.stringify({ ifTrue: [{ operation: 'count', path, delta: 1, ttl: '1h' }] }),
      ),
    ),
  },
  'doozer put --ttl': {
    plain: command('put OWN/a value'),
    feature: command('put OWN/a value --ttl 7d'),
  },
  'doozer config set': {
    prepare: ({ client, own }) => client.set(`${own}/a.yaml`, toDocument(1)),
    plain: command('put OWN/b value'),
    feature: command('config set OWN/a.yaml perSecond 5'),
  },
  'doozer members': { plain: command('cat /marker'), feature: command('members') },
  'doozer history': { plain: command('cat /marker'), feature: command('history /marker') },
  'doozer ls -l': { plain: readTenants, feature: command('ls -l /tenants') },
  'doozer tree': { plain: command('find /tenants'), feature: command('tree /tenants') },
  'doozer export': { plain: readTenants, feature: command('export /tenants') },
  'doozer cp': { plain: set, feature: copyTenants },
  'doozer mv': {
    prepare: copyTenants,
    plain: command('cp -r /tenants OWN/to'),
    feature: command('mv OWN/from OWN/to --yes'),
  },
  'doozer undo': {
    prepare: async (site) => {
      await copyTenants(site);
      await command('rm -r OWN/from --yes')(site);
    },
    plain: command('cp -r /tenants OWN/to'),
    feature: command('undo OWN/from --last --yes'),
  },
  'doozer locks': {
    prepare: share,
    plain: command('find /tenants'),
    feature: command('locks OWN'),
  },
};

/** Includes the commands that have ended, in ticks of 10 ms. */
function readOwnCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  const { system, user } = process.cpuUsage();
  return (system + user) / 1000 + 10 * (Number(fields[13]) + Number(fields[14]));
}

export const featureCases = [400, 4000].map((size) => ({
  name: `features-${size}`,
  about: `each feature with ${size} calls or files, relative to its nearest plain operation`,
  systems: ['doozer'],
  metrics: Object.keys(rows).map((key) => ({ key, unit: 'x' })),
  open: async (stage: Parameters<typeof startCluster>[0]) => {
    const cluster = await startCluster(stage, { voters: 1 });
    const [address] = cluster.addresses;
    const client: Client = await connectTo(address);
    const program = join(stage.contender.stand.doozerd, '..', 'doozer.js');
    const doozer: Site['doozer'] = async (line) => {
      const words = [program, '-a', address, ...line.split(' ')];
      const { status, stderr, stdout } = await start(process.execPath, words, {
        env: nodeEnv,
      }).communicate('');
      // `locks` exits with 1 for a job without workers.
      if (status !== 0 && stderr !== '') throw new Error(`doozer ${line} failed: ${stderr}`);
      return stdout;
    };
    const http: Site['http'] = async (method, path, body) => {
      const response = await fetch(`http://${address}${path}`, { method, body: body ?? null });
      const text = await response.text();
      if (!response.ok) throw new Error(`${method} ${path} failed: ${text}`);
    };
    await client.set('/marker', 'value');
    await repeat(size, (i) => client.set(toTenantPath(i), toDocument(i)));
    let measurements = 0;

    async function measureMs(work: Work, prepare?: Work): Promise<number> {
      const site = { client, doozer, http, own: `/bench/${measurements++}`, size };
      await prepare?.(site);
      const read = (): number => readOwnCpuMs() + readCpuMs(cluster.pids());
      const beforeMs = read();
      await work(site);
      const ms = read() - beforeMs;
      await client.deleteTree(site.own);
      return ms;
    }

    return {
      round: async () => {
        const taken: Record<string, unknown> = {};
        for (const [name, { feature, plain, prepare }] of Object.entries(rows)) {
          const [plainMs, featureMs] = [await measureMs(plain), await measureMs(feature, prepare)];
          Object.assign(taken, { [name]: featureMs / plainMs, [`${name} ms`]: featureMs });
        }
        return taken;
      },
      close: () => client.close().then(cluster.end),
    };
  },
}));
