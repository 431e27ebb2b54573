// Files, locks and configuration.
import { z } from 'zod';
import { put, when } from '../../../../src/client/connect/index.ts';
import { command, each, httpPut, type Row, repeat, type Site, set } from './work.ts';

const schema = z.object({
  plan: z.string(),
  perSecond: z.number().positive(),
  hooks: z.array(z.string()),
});
const toDocument = (i: number): string =>
  `# tenant ${i}\nplan: ${['free', 'team', 'enterprise'][i % 3]}\nperSecond: ${1 + (i % 97)}\nhooks:\n  - https://t${i}.example/in\n`;
const toTenantPath = (i: number): string =>
  `/tenants/t${((i * 2654435761) >>> 0).toString(36)}.yaml`;

export async function storeTenants({ client, size }: Site): Promise<void> {
  await client.set('/marker', 'value');
  await repeat(size, (i) => client.set(toTenantPath(i), toDocument(i)));
}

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

export const fileRows: Readonly<Record<string, Row>> = {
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
