// Compares a checked and confirmed change of a configuration with a watch event to the same programs.
import { once } from 'node:events';
import { poll } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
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
