// A small shop's application: `client.ts PACKAGE FORM`. It writes and reads files, takes a lock and keys
// of that form, follows a document, and records each request. It never retries one.
import { record, sharedMs } from '../combined/records.ts';
import { releasedLibrary } from '../support/released.ts';
import { pause } from '../support/wait.ts';

const [installed = '', formName] = process.argv.slice(2);
const form = formName === 'short' ? 'short' : 'number';
const { connect } = await releasedLibrary(installed);
const client = await connect({ client: 'app' });

async function repeat(name: string, delayMs: number, send: () => Promise<unknown>): Promise<never> {
  for (; ; await pause(delayMs)) {
    const startMs = sharedMs();
    const error = await send().then(() => null, String);
    record({ kind: 'request', name, tookMs: sharedMs() - startMs, error });
  }
}

void repeat('write', 2000, async () => {
  const id = `${process.env['DRILL_HOST']}-${Math.round(sharedMs())}`;
  await client.set(`/app/writes/${id}`, '');
  record({ kind: 'write', id });
});
void repeat('read', 1000, () => client.get('/app/config.yaml'));

const keys = client.keys(form, { form });
void repeat(`${form} key`, 3000, async () => {
  const startMs = sharedMs();
  const key = String(await keys.next());
  record({ kind: 'key', form, key, tookMs: sharedMs() - startMs });
});

void repeat('lock', 4000, () =>
  client.withLock('/app/lock', async (lock) => {
    const fromMs = sharedMs();
    await client.get('/app/config.yaml');
    if (lock.isLost) throw new Error('the lock was lost');
    record({ kind: 'lock', token: lock.token, fromMs, untilMs: sharedMs() });
  }),
);

const validate = (value: unknown) => ({ value: value as { edition: number } });
const schema = { '~standard': { version: 1, vendor: 'drill', validate } } as const;
const config = await client.config('/app/config.yaml', schema);
for await (const { edition } of config.changes()) record({ kind: 'document', edition });
