// Measures one of `configCostCases`, and prints its figures. All times are CPU times.
import { execFile } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { z } from 'zod';
import { readCpuMs } from '../kernel.mjs';
import { loadModule } from '../load-module.mjs';
import { median } from '../statistics.mjs';

const [id, address, ...nodePids] = process.argv.slice(2);
const { connect, put } = await loadModule('client/connect');
const client = await connect({ addresses: [address] });
const schema = z.object({ perSecond: z.number(), origins: z.array(z.string()) });
const createDocument = (n) => `perSecond: ${n}\norigins:\n  - https://${n}.example\n`;

async function fill(count, toPath, toBody) {
  const puts = Array.from({ length: count }, (_, i) => put(toPath(i), toBody(i)));
  while (puts.length > 0) await client.transact({ ifTrue: puts.splice(0, 100) });
}

/** Returns the CPU time of this process for each of `count` calls. */
async function measure(run, count = 1) {
  const before = process.cpuUsage();
  for (let i = 0; i < count; i++) await run(i);
  const { system, user } = process.cpuUsage(before);
  return (system + user) / 1000 / count;
}

async function measureTenants() {
  await fill(10, (i) => `/few/${i}.yaml`, createDocument);
  await fill(10_000, (i) => `/many/${i}.yaml`, createDocument);
  const followAndParse = async () => {
    for await (const files of client.follow('/many/*.yaml'))
      return Array.from(files.values(), (file) => parse(file.text()));
  };
  const measureChange = async (directory) => {
    using tenants = await client.configs(`${directory}/*.yaml`, schema);
    const change = async (i) =>
      tenants.waitForRevision(await client.set(`${directory}/1.yaml`, createDocument(i)));
    await measure(change, 100);
    return await measure(change, 300);
  };
  const rounds = [];
  for (let i = 0; i < 3; i++)
    rounds.push([
      await measure(followAndParse),
      await measure(async () => (await client.configs('/many/*.yaml', schema)).close()),
      await measureChange('/few'),
      await measureChange('/many'),
    ]);
  const [followMs, startMs, fewMs, changeMs] = [0, 1, 2, 3].map((column) =>
    median(rounds.map((round) => round[column])),
  );
  return { changeRatio: changeMs / fewMs, startRatio: startMs / followMs, changeMs, startMs };
}

/** The bytes are those of all write calls of this process, including its requests. */
async function measureCache() {
  const createLarge = (n) => `${createDocument(n)}#`.padEnd(500, '-');
  const readWrittenBytes = () =>
    Number(/wchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))[1]);
  await fill(10_000, (i) => `/cached/${i}.yaml`, createLarge);
  using directory = mkdtempDisposableSync(join(tmpdir(), 'doozer-bench-cache-'));
  const cacheFile = join(directory.path, 'cache');
  using tenants = await client.configs('/cached/*.yaml', schema, { cacheFile });
  const change = async (i) => {
    await tenants.waitForRevision(await client.set(`/cached/${i}.yaml`, createLarge(-i)));
    // The cache is written at most once a second.
    await sleep(1300);
  };
  await measure(change, 2);
  const [count, bytesBefore] = [6, readWrittenBytes()];
  const changeMs = await measure(change, count);
  return { writtenBytes: (readWrittenBytes() - bytesBefore) / count, changeMs };
}

async function measureDirectory() {
  await fill(10_000, (i) => `/settings/n${i}`, String);
  using config = await client.config('/settings', z.record(z.string(), z.number()));
  const change = async (i) => config.waitForRevision(await client.set('/settings/n1', String(i)));
  await measure(change, 10);
  const [count, nodeBeforeMs] = [30, readCpuMs(nodePids)];
  const clientMs = await measure(change, count);
  return { clientMs, nodeMs: (readCpuMs(nodePids) - nodeBeforeMs) / count };
}

async function measureStatus() {
  const checkout =
    process.env.BENCH_CHECKOUT ?? fileURLToPath(new URL('../../../', import.meta.url));
  const report = 'process.on("exit", () => console.error(process.cpuUsage().user / 1000))';
  const args = ['--import', `data:text/javascript,${report}`, `${checkout}/bin/doozer.js`];
  const options = { env: { DOOZER_URI: `doozer:?ca=${address}` }, maxBuffer: 2 ** 24 };
  const measureCommand = async (directory, count) => {
    await fill(count, (i) => `${directory}/${i}.yaml`, createDocument);
    for (let start = 0; start < count; start += 100) {
      const program = await connect({ addresses: [address] });
      await Promise.all(
        Array.from({ length: 100 }, (_, i) =>
          program.config(`${directory}/${start + i}.yaml`, schema),
        ),
      );
      await program.nop();
    }
    const words = [...args, 'config', 'status', directory, '--wait', '30s'];
    return Number((await promisify(execFile)(process.execPath, words, options)).stderr);
  };
  const [fewMs, manyMs] = [await measureCommand('/few', 600), await measureCommand('/many', 6000)];
  return { ratio: manyMs / fewMs, fewMs, manyMs };
}

const cases = {
  cache: measureCache,
  tenants: measureTenants,
  directory: measureDirectory,
  status: measureStatus,
};
console.log('ready');
console.log(JSON.stringify(await cases[id]()));
process.exit();
