// Reads both sides without the command's help, and holds the commands' claims against that.
import { isDeepStrictEqual } from 'node:util';
import { limits, must } from '../../src/base/index.ts';
import type { MirrorStatus } from '../../src/core/health/index.ts';
import { expect, pause, until } from '../support/wait.ts';
import type { Side } from './side.ts';
import type { Site } from './site.ts';
import type { Writer } from './writer.ts';

type Status = {
  readonly verdict?: string;
  readonly why?: string[];
  readonly etcdMirror?: MirrorStatus | null;
};
type Claim = { readonly isEqual: boolean; readonly text: string };

const recoveryMs = 30_000;
const attemptsMax = 20;
/** The leader evaluates its alarms at intervals. */
const alarmDelayMs = 10_000;

const readKeys = (side: Side, revision = 0) =>
  side.use((client) => client.call('range', { key: '\0', rangeEnd: '\0', revision }));

const readRevision = async (side: Side): Promise<number> =>
  must((await readKeys(side)).header, 'a response has a header').revision;

const readLeases = (side: Side): Promise<string[]> =>
  side.use(async (client) => {
    const { leases } = await client.call('leaseLeases');
    const describe = async ({ id }: { id: bigint }): Promise<string> =>
      `${id}: ${(await client.call('leaseTimeToLive', { id })).grantedTtl} s`;
    return (await Promise.all(leases.map(describe))).sort();
  });

/** Returns `null` if no server of a side responds, or the revision is compacted. */
async function tryEach<T>(side: Side, read: (side: Side) => Promise<T>): Promise<T | null> {
  for (const _ of side.urls) {
    const found = await read(side).catch(() => null);
    if (found !== null) return found;
  }
  return null;
}

/** Waits until both sides have the same revision, keys and leases. */
export async function waitUntilEqual(site: Site): Promise<void> {
  const { etcd, doozer } = site;
  const compare = async (): Promise<void> => {
    const [original, copy] = await Promise.all([readKeys(etcd), readKeys(doozer)]);
    const [revision, copied] = [original.header?.revision, copy.header?.revision];
    expect(revision === copied, `the mirror has revision ${revision}, not ${copied}`);
    expect(isDeepStrictEqual(original.kvs, copy.kvs), `the keys are equal at revision ${revision}`);
    const leases = await Promise.all([readLeases(etcd), readLeases(doozer)]);
    expect(isDeepStrictEqual(...leases), `the leases are equal (${leases.join(' and ')})`);
  };
  await site.waitUntilServing();
  await until('the mirror to equal etcd', recoveryMs, compare, 500);
}

/** Runs both commands, whatever the faults. Returns what they said. @throws if that is false. */
export async function checkClaims(site: Site, writer: Writer): Promise<string> {
  const claims = await Promise.all([checkStatus(site, writer), checkCompare(site, writer)]);
  const [status, compare] = claims.map(({ isEqual }) => (isEqual ? 'current' : 'not current'));
  return `status: ${status}; --compare: ${compare}`;
}

/** Both commands must also notice the recovery. */
export async function waitUntilReportedEqual(site: Site, writer: Writer): Promise<void> {
  const waitFor = async (name: string, check: typeof checkStatus): Promise<void> => {
    // `until` would swallow a false claim.
    for (let attempt = 1; ; attempt++) {
      const { isEqual, text } = await check(site, writer);
      if (isEqual) return;
      expect(attempt < attemptsMax, `${name} reports an equal mirror: ${text}`);
      await pause(limits.etcdMirrorCheckMs / 2);
    }
  };
  await waitFor('--compare', checkCompare);
  await waitFor('doozer status', checkStatus);
}

/** The status claims that the mirror has every write that is older than its lag. */
async function checkStatus(site: Site, writer: Writer): Promise<Claim> {
  const startMs = Date.now();
  const { status, stdout, stderr } = await site.runStatus();
  const { etcdMirror: mirror, verdict, why }: Status = stdout === '' ? {} : JSON.parse(stdout);
  const text = `${JSON.stringify({ verdict, why, mirror })} ${stderr}`;
  if (!mirror || mirror.lagMs > limits.etcdMirrorLagMsMax + alarmDelayMs)
    expect(status !== 0, `the status is not healthy without a recent mirror: ${text}`);
  if (!mirror) return { isEqual: false, text };
  const claimed = writer.getRevisionAt(startMs - mirror.lagMs);
  const found = (await tryEach(site.doozer, readRevision)) ?? claimed;
  expect(found >= claimed, `the mirror has revision ${claimed}, not ${found}, if ${text}`);
  // On a busy machine, the verdict can be degraded for other reasons.
  return { isEqual: mirror.problem === null && mirror.lagMs < limits.etcdMirrorSilenceMs, text };
}

/** Success claims that the mirror has every write from before the command. */
async function checkCompare(site: Site, writer: Writer): Promise<Claim> {
  const required = writer.getRevisionAt(Date.now());
  const { status, stdout, stderr } = await site.runCompare();
  const text = `${stdout}${stderr}`;
  expect(!/^\s+at .*:\d+:\d+\)?$/m.test(stderr), `--compare does not crash: ${text}`);
  if (status !== 0) return { isEqual: false, text };
  const { revision } = JSON.parse(stdout) as { revision: number };
  expect(revision >= required, `--compare fails for a mirror before revision ${required}: ${text}`);
  const [original, copy] = await Promise.all(
    [site.etcd, site.doozer].map((side) => tryEach(side, (it) => readKeys(it, revision))),
  );
  if (original && copy)
    expect(
      isDeepStrictEqual(original.kvs, copy.kvs),
      `the keys are equal if --compare says ${text}`,
    );
  return { isEqual: true, text };
}
