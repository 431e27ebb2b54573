import { createHash } from 'node:crypto';
import { limits } from '../../src/base/index.ts';
import type { DoozerResponse } from '../../src/protocol/legacy/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { DoozerClient, type DrillRequest, verbs } from '../support/doozer-client.ts';
import { expectHealthy, formatMib, residentBytes } from '../support/health.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const bigFiles = 1000;
const bigBytes = 100_000;
const names = 100_000;
/** The number of requests in flight: enough to pipeline, but not a flood. */
const concurrency = 256;
const timeoutMs = 60_000;
/** Error codes of the legacy protocol. */
const rangeCode = 8;
const otherCode = 127;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 3);
  const nodes = await cluster.startThreeVoters(reporter);
  const clients = await Promise.all(
    nodes.map(({ address }) => DoozerClient.connect(address, 5000)),
  );
  const [writer] = clients;
  if (writer === undefined) return;
  await verifyLimits(writer, clients, reporter);
  await verifyLargeFiles(writer, clients, reporter);
  await verifyLargeDirectory(writer, clients, reporter);
  for (const node of nodes) expectHealthy(node);
  reporter.result(
    `final memory use: ${nodes.map((node: Doozerd) => formatMib(residentBytes(node))).join(', ')}`,
  );
  for (const client of clients) client.close();
}

/**
 * Sends `count` pipelined requests and calls `each` with every response. Returns the elapsed time.
 */
async function pipeline(
  client: DoozerClient,
  count: number,
  request: (n: number) => DrillRequest,
  each: (response: DoozerResponse, n: number) => void,
): Promise<number> {
  const startMs = nowMs();
  let next = 0;
  const one = async () => {
    while (next < count) {
      const n = next++;
      each(await client.request(request(n), timeoutMs), n);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, one));
  return Math.round(nowMs() - startMs);
}

const expectSuccess = ({ errCode, errDetail }: DoozerResponse, what: string): void =>
  expect(errCode === null, `${what} succeeds, but got error ${errCode} ${errDetail ?? ''}`);

async function verifyLimits(
  writer: DoozerClient,
  clients: readonly DoozerClient[],
  reporter: Reporter,
): Promise<void> {
  const value = Buffer.alloc(limits.valueBytesMax, 0x5a);
  const path = `/${'p'.repeat(limits.pathBytesMax - 1)}`;
  const { set, get } = verbs;
  expectSuccess(
    await writer.request({ verb: set, path: '/bounds', value, rev: 0 }, timeoutMs),
    '1 MiB',
  );
  expectSuccess(
    await writer.request({ verb: set, path, value: Buffer.from('x'), rev: 0 }),
    '4 KiB of path',
  );
  for (const client of clients) {
    const { value: read } = await client.request({ verb: get, path: '/bounds' }, timeoutMs);
    expect(read !== null && value.equals(read), 'a value of 1 MiB is read as it was written');
    const { value: x } = await client.request({ verb: get, path });
    expect(x?.length === 1, 'a file with a path of 4 KiB is read');
  }
  const before = await writer.request({ verb: verbs.rev });
  const more = Buffer.alloc(limits.valueBytesMax + 1);
  const tooLarge = await writer.request(
    { verb: set, path: '/bounds', value: more, rev: -1 },
    timeoutMs,
  );
  const tooLong = await writer.request({
    verb: set,
    path: `${path}p`,
    value: Buffer.from('x'),
    rev: -1,
  });
  for (const { errCode, errDetail } of [tooLarge, tooLong]) {
    expect(errCode === otherCode, 'a request that exceeds the limit by one byte is rejected');
    reporter.log(
      `response to one byte over the limit: ${(errDetail ?? '').replace(/p{20,}/, 'ppp')}`,
    );
  }
  const after = await writer.request({ verb: verbs.rev });
  expect((after.rev ?? 0) - (before.rev ?? 0) < 10, 'a rejected write consumes no revision');
  reporter.result(
    'a 1 MiB value and a 4 KiB path are accepted and read on three nodes; larger ones are rejected',
  );
}

async function verifyLargeFiles(
  writer: DoozerClient,
  clients: readonly DoozerClient[],
  reporter: Reporter,
): Promise<void> {
  const body = (n: number) => Buffer.alloc(bigBytes, createHash('sha256').update(`${n}`).digest());
  const path = (n: number) => `/big/f${n}`;
  const wroteMs = await pipeline(
    writer,
    bigFiles,
    (n) => ({ verb: verbs.set, path: path(n), value: body(n), rev: 0 }),
    (response, n) => expectSuccess(response, path(n)),
  );
  reporter.result(`${bigFiles} files of ${bigBytes} bytes are written in ${wroteMs} ms`);
  for (const [nodeIndex, client] of clients.entries()) {
    const readMs = await pipeline(
      client,
      bigFiles,
      (n) => ({ verb: verbs.get, path: path(n) }),
      ({ value }, n) => expect(value !== null && body(n).equals(value), `${path(n)} is as written`),
    );
    reporter.result(`node ${nodeIndex} serves them all in ${readMs} ms`);
  }
}

async function verifyLargeDirectory(
  writer: DoozerClient,
  clients: readonly DoozerClient[],
  reporter: Reporter,
): Promise<void> {
  const name = (n: number) => `n${String(n).padStart(6, '0')}`;
  const value = Buffer.from('x');
  const wroteMs = await pipeline(
    writer,
    names,
    (n) => ({ verb: verbs.set, path: `/long/${name(n)}`, value, rev: 0 }),
    (response, n) => expectSuccess(response, name(n)),
  );
  reporter.result(`a directory of ${names} files is written in ${wroteMs} ms`);
  for (const [nodeIndex, client] of clients.entries()) {
    const { rev } = await client.request({ verb: verbs.rev });
    const at = rev ?? 0;
    const listings = [
      ['GETDIR', { verb: getdir, path: '/long' }, ''],
      ['WALK', { verb: verbs.walk, path: '/long/*' }, '/long/'],
    ] as const;
    for (const [verbName, request, before] of listings) {
      const tookMs = await pipeline(
        client,
        names + 1,
        (offset) => ({ ...request, offset, rev: at }),
        ({ path, errCode }, n) => {
          if (n === names) expect(errCode === rangeCode, `${verbName} ends with RANGE`);
          else
            expect(path === `${before}${name(n)}`, `${verbName} ${n} is ${name(n)}, not ${path}`);
        },
      );
      reporter.result(`node ${nodeIndex}: ${verbName} of all names, up to RANGE, in ${tookMs} ms`);
    }
  }
  const one = await listSequentially(writer);
  reporter.result(`sequential GETDIR: the first ${one.count} in ${one.tookMs} ms`);
}

const getdir = 14;

/** Requests each offset after the previous response, as most legacy clients do. */
async function listSequentially(client: DoozerClient): Promise<{ count: number; tookMs: number }> {
  const count = 10_000;
  const startMs = nowMs();
  for (let offset = 0; offset < count; offset++) {
    const { errCode } = await client.request({ verb: getdir, path: '/long', offset });
    expect(errCode === null, `offset ${offset} exists`);
  }
  return { count, tookMs: Math.round(nowMs() - startMs) };
}
