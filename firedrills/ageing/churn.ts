// An application whose names never repeat: `churn.ts PACKAGE`. It deletes all that it creates, prints
// a line for each finished round, and starts the line of each failure with "failed".
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { runSession } from '../combined/session.ts';
import { hasQueueAndStores, releasedLibrary, releasedStores } from '../support/released.ts';
import { expect, pause, poll } from '../support/wait.ts';
import { startJobs } from './jobs.ts';

const installed = process.argv[2] ?? '';
const { connect, del, put } = await releasedLibrary(installed);
const client = await connect({ client: 'churn' });

async function repeat(
  task: string,
  everyMs: number,
  run: (name: string) => Promise<unknown>,
): Promise<never> {
  for (;;) {
    const round = run(`n${randomUUID()}`).then(
      () => console.log(task),
      (error: unknown) => console.log(`failed ${task}: ${String(error)}`),
    );
    await Promise.all([round, pause(everyMs)]);
  }
}

// The values are large enough to fill a node's history and caches in the first quarter of the run.
void repeat('files', 200, async (name) => {
  const paths = Array.from({ length: 20 }, (_, i) => `/churn/${name}/${i % 8}/${i}`);
  await client.transact({
    ifTrue: paths.map((path, i) => put(path, randomBytes(i < 10 ? 8000 : 100))),
  });
  await Promise.all(paths.slice(0, 8).map((path) => client.walk(`${path}*`).toArray()));
  await client.list(`/churn/${name}`).toArray();
  await client.transact({ ifTrue: paths.map((path) => del(path)) });
});

void repeat('locks', 500, (name) =>
  client.withLock(`/churn/${name}/lock`, async () => {
    const revision = await client.set(`/churn/${name}/expires`, '', { ttl: '5s' });
    await client.wait(`/churn/${name}/*`, revision);
  }),
);

void repeat('connections', 1000, async (name) => {
  const visitor = await connect({ client: name });
  await visitor.count(`/churn/${name}`, 1, { ttl: '5s' }).finally(() => visitor.close());
});

if (hasQueueAndStores(installed)) {
  void repeat('jobs', 1000, startJobs(client));

  const { rateLimitStore, sessionStore } = await releasedStores(installed);
  const sessions = sessionStore(client, '/churn/sessions');
  const hits = rateLimitStore(client, '/churn/hits');
  hits.init({ windowMs: 60_000, limit: 100 });
  void repeat('sessions', 500, async (name) => {
    const wrongResult = await runSession(sessions, name);
    if (wrongResult !== null) throw new Error(wrongResult);
    await hits.increment(name);
    expect((await hits.increment(name)).totalHits === 2, 'the rate limit counts both requests');
  });
}

const callService = (name: string): Promise<string> =>
  new Promise<IncomingMessage>((resolve, reject) => {
    const options = { family: 4, headers: { host: `${name}.service.doozer` } };
    get('http://gateway.test/', options, resolve).on('error', reject);
  }).then(text);

void repeat('services', 500, async (name) => {
  const server = createServer((_, response) => response.end(name));
  await once(server.listen(0, '0.0.0.0'), 'listening');
  const { port } = server.address() as AddressInfo;
  try {
    const registration = await client.register(name, {
      address: `${process.env['DRILL_ADDRESS']}:${port}`,
    });
    await poll(`a response of ${name}`, async () => (await callService(name)) === name);
    await registration.close();
  } finally {
    server.close();
  }
});
