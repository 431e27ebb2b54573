// The costs of configurations: of a change that many programs check, and of many documents or files.
import { once } from 'node:events';
import { poll } from '../../lib/rig.mjs';
import { readFinalOutput, startHelper } from '../helpers.mjs';
import { readCpuMs } from '../kernel.mjs';
import { connectTo } from '../nodes.mjs';
import { median } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';

const path = '/bench/shop.yaml';
const programCount = 1000;
const changesPerRound = 15;

const now = () => performance.timeOrigin + performance.now();
const createDocument = (workers) =>
  Buffer.from(
    `# The shop\nworkers: ${workers}\norigins:\n  - https://a.example\n  - https://b.example\n`,
  );

export const configCase = {
  name: 'config-1000',
  about: 'a change that 1,000 programs check and confirm, and a watch event to all of them',
  systems: ['doozer'],
  metrics: [
    { key: 'ratio', unit: 'x', target: { most: 10 } },
    { key: 'changeMs', unit: 'ms' },
    { key: 'eventMs', unit: 'ms' },
    { key: 'changeCpuMs', unit: 'ms' },
    { key: 'eventCpuMs', unit: 'ms' },
  ],
  open: async (stage) => {
    const cluster = await startCluster(stage);
    const client = await connectTo(...cluster.addresses);
    await client.set(path, createDocument(0));
    const programs = await startHelper('config-followers', [programCount, ...cluster.addresses], {
      BENCH_CHECKOUT: stage.contender.stand.checkout,
    });
    const countAccepting = async (body, revision) => {
      const query = { files: [{ path, body }], isOffer: body !== null, revision, waitMs: 30_000 };
      const survey = await client.admin.surveyConfig(query);
      return survey.programs.filter((one) => one.verdict === 'accepts' && one.revision >= revision)
        .length;
    };
    await poll(
      'all programs to report',
      async () => (await countAccepting(null, 0)) === programCount,
    );

    /** Makes the requests of `doozer config set`. */
    async function change(workers) {
      const body = createDocument(workers);
      const { revision } = await client.get(path);
      const counts = [await countAccepting(body, revision)];
      counts.push(
        await countAccepting(null, await client.set(path, body, { ifRevision: revision })),
      );
      if (counts.some((count) => count !== programCount))
        throw new Error(`only ${counts} programs accepted`);
      return now();
    }
    async function sendEvent(workers) {
      const [[line]] = await Promise.all([
        once(programs.child.stdout, 'data'),
        client.set('/bench/event', createDocument(workers)),
      ]);
      return Number(line);
    }
    async function measure(run, workers) {
      const pids = [...cluster.pids(), programs.pid];
      const [cpuBeforeMs, startMs] = [readCpuMs(pids), now()];
      const ms = (await run(workers)) - startMs;
      return { ms, cpuMs: readCpuMs(pids) - cpuBeforeMs };
    }
    return {
      round: async () => {
        const [changes, events] = [[], []];
        for (let i = 1; i <= changesPerRound; i++) {
          events.push(await measure(sendEvent, i));
          changes.push(await measure(change, i));
        }
        const [changeMs, eventMs] = [changes, events].map((all) => median(all.map(({ ms }) => ms)));
        const [changeCpuMs, eventCpuMs] = [changes, events].map(
          (all) => all.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / all.length,
        );
        return { ratio: changeMs / eventMs, changeMs, eventMs, changeCpuMs, eventCpuMs };
      },
      close: async () => {
        await Promise.all([client.close(), programs.end()]);
        await cluster.end();
      },
    };
  },
};

const toMs = (...keys) => keys.map((key) => ({ key, unit: 'ms' }));

export const configCostCases = [
  {
    id: 'tenants',
    about: 'configs with 10,000 documents: a change against ten, and the start against follow',
    metrics: [
      { key: 'changeRatio', unit: 'x', target: { most: 2 } },
      { key: 'startRatio', unit: 'x', target: { most: 1.5 } },
      ...toMs('changeMs', 'startMs'),
    ],
  },
  {
    id: 'cache',
    about: 'one change among 10,000 documents of configs, with a cacheFile',
    metrics: [{ key: 'writtenBytes', unit: 'B' }, ...toMs('changeMs')],
  },
  {
    id: 'directory',
    about: 'one change of a configuration in a directory of 10,000 files',
    metrics: [
      { key: 'clientMs', unit: 'ms', target: { most: 65 } },
      { key: 'nodeMs', unit: 'ms', target: { most: 2.3 } },
    ],
  },
  {
    id: 'status',
    about: 'doozer config status of 6,000 configurations against 600',
    metrics: [{ key: 'ratio', unit: 'x', target: { most: 10 } }, ...toMs('fewMs', 'manyMs')],
  },
].map(({ id, ...description }) => ({
  ...description,
  name: `config-${id}`,
  systems: ['doozer'],
  open: async (stage) => {
    const cluster = await startCluster(stage, { voters: 1 });
    const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
    const args = [id, cluster.addresses[0], ...cluster.pids()];
    return {
      round: async () =>
        JSON.parse(await readFinalOutput(await startHelper('config-costs', args, env))),
      close: () => cluster.end(),
    };
  },
}));
