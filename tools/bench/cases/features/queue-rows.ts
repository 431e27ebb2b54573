// The durable queue. Its jobs vary in size, and belong to 50 groups.
import { UnrecoverableError } from '../../../../src/client/connect/index.ts';
import { poll } from '../../../lib/rig.mjs';
import { command, type Row, repeat, type Site, type Work } from './work.ts';

const toData = (i: number): object => ({ order: i, lines: Array(1 + (i % 7)).fill(`sku-${i}`) });
const toOptions = (i: number): { group: string } => ({ group: `tenant-${(i * 31) % 50}` });

const setFiles: Work = ({ client, own, size }) =>
  repeat(size, (i) => client.set(`${own}/files/${i}`, JSON.stringify(toData(i))));
const putFiles: Work = ({ http, own, size }) =>
  repeat(size, (i) => http('PUT', `/v1/tree${own}/files/${i}`, JSON.stringify(toData(i))));
const takeFiles: Work = ({ client, own, size }) =>
  repeat(size, (i) =>
    client.get(`${own}/files/${i}`).then(() => client.delete(`${own}/files/${i}`)),
  );

const add =
  (toMore: (i: number) => object = () => ({})): Work =>
  ({ client, own, size }) => {
    const queue = client.queue(own);
    return repeat(size, (i) => queue.add(toData(i), { ...toOptions(i), ...toMore(i) }));
  };

/** Stops the worker once it has called `run` for each job. */
async function work({ client, own, size }: Site, run: () => void = () => {}): Promise<void> {
  const stop = new AbortController();
  let count = 0;
  const task = (): void => {
    count++;
    run();
  };
  const working = client
    .queue(own)
    .work(task, { concurrency: 16, signal: stop.signal, onRetry: () => {} });
  // A job that throws while its worker stops would not count as failed.
  const isDone = async (): Promise<boolean> => {
    const queue = count >= size && (await client.job(own).status())?.queue;
    return Boolean(queue && queue.waiting + queue.running === 0);
  };
  await poll('the jobs', isDone);
  stop.abort();
  await working;
}

const failAll: Work = (site) =>
  work(site, () => {
    throw new UnrecoverableError('no such tenant');
  });

const onFailed = (feature: string, plain: string): Row => ({
  prepare: (site) => add()(site).then(() => failAll(site)),
  preparePlain: setFiles,
  plain: command(plain),
  feature: command(feature),
});

/** A queue for every tenth call. */
const addQueues: Work = ({ client, own, size }) =>
  repeat(size, (i) => client.queue(`${own}/${i % (size / 10)}`).add(toData(i), toOptions(i)));
const scrape: Work = ({ http }) => repeat(5, () => http('GET', '/metrics'));

export const queueRows: Readonly<Record<string, Row>> = {
  add: { plain: setFiles, feature: add() },
  'add with jobId and delay': {
    plain: setFiles,
    feature: add((i) => ({ jobId: `order-${i}`, delayMs: 60_000 + i })),
  },
  work: { prepare: add(), preparePlain: setFiles, plain: takeFiles, feature: work },
  'work with failures': {
    prepare: add(),
    preparePlain: setFiles,
    plain: takeFiles,
    feature: failAll,
  },
  status: {
    prepare: add(),
    preparePlain: setFiles,
    plain: ({ client, own }) =>
      repeat(100, () => client.list(`${own}/files`, { limit: 400 }).toArray()),
    feature: ({ client, own }) => repeat(100, () => client.job(own).status()),
  },
  'HTTP add': {
    plain: putFiles,
    feature: ({ http, own, size }) =>
      repeat(size, (i) =>
        http('POST', `/v1/queue${own}`, JSON.stringify({ data: toData(i), ...toOptions(i) })),
      ),
  },
  'HTTP metrics': {
    prepare: addQueues,
    preparePlain: setFiles,
    plain: ({ http, own }) => repeat(5, () => http('GET', `/v1/tree${own}/files/`)),
    feature: scrape,
  },
  'doozer jobs': {
    prepare: addQueues,
    preparePlain: setFiles,
    plain: command('find OWN'),
    feature: command('jobs OWN'),
  },
  'doozer jobs failed': onFailed('jobs failed OWN --json', 'get --prefix OWN/files/ --json'),
  'doozer jobs retry': onFailed('jobs retry OWN --all', 'mv OWN/files OWN/to --yes'),
  'doozer jobs discard': onFailed('jobs discard OWN --all', 'rm -r OWN/files --yes'),
};
