// Each feature through each interface, relative to its nearest plain operation. A figure is the CPU time of the client and
// the node together. The two sizes show whether a cost grows faster than the job.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '../../../../src/client/connect/index.ts';
import { readCpuMs } from '../../kernel.mjs';
import { connectTo, nodeEnv } from '../../nodes.mjs';
import { start } from '../../processes.mjs';
import { startCluster } from '../../systems/start.mjs';
import { fileRows, storeTenants } from './file-rows.ts';
import { queueRows } from './queue-rows.ts';
import { storeRows } from './store-rows.ts';
import type { Row, Site, Work } from './work.ts';

/** Includes the commands that have ended, in ticks of 10 ms. */
function readOwnCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  const { system, user } = process.cpuUsage();
  return (system + user) / 1000 + 10 * (Number(fields[13]) + Number(fields[14]));
}

type Rows = Readonly<Record<string, Row>>;

const toCase = (subject: string, size: number, rows: Rows, setUp?: Work) => ({
  name: `${subject}-${size}`,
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
    let measurements = 0;
    const createSite = (): Site => ({
      client,
      doozer,
      http,
      own: `/bench/${measurements++}`,
      size,
    });
    await setUp?.(createSite());

    async function measureMs(work: Work, prepare?: Work): Promise<number> {
      const site = createSite();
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
        for (const [name, { feature, plain, prepare, preparePlain }] of Object.entries(rows)) {
          const plainMs = await measureMs(plain, preparePlain);
          const featureMs = await measureMs(feature, prepare);
          Object.assign(taken, { [name]: featureMs / plainMs, [`${name} ms`]: featureMs });
        }
        return taken;
      },
      close: () => client.close().then(cluster.end),
    };
  },
});

export const featureCases = [400, 4000].flatMap((size) => [
  toCase('features', size, fileRows, storeTenants),
  toCase('queue-features', size, queueRows),
  toCase('store-features', size, storeRows),
]);
