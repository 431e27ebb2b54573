import { EtcdVoters } from '../support/etcd-voters.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import { findInstallation, Member, ttlSeconds } from './member.ts';

export const drillPlan: DrillPlan = {
  needs: ['patroni'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

/** Long enough for Patroni to renew its lease twice. */
const downMs = 5000;

/** Patroni elects a primary, switches over and fails over while doozer nodes are killed. */
export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const installation = findInstallation();
  const voters = await EtcdVoters.start(scratch, reporter);
  const members = [
    new Member(scratch, installation, 'pg1'),
    new Member(scratch, installation, 'pg2'),
  ] as const;
  for (const member of members) await member.configure(voters.endpoints);

  await voters.killLeader();
  for (const member of members) member.start();
  const { value: first } = await until('a primary', 60_000, () => findPrimary(members));
  const second = first === members[0] ? members[1] : members[0];
  await first.query('create table steps (name text)');
  await replicate(first, second, 'elected');
  reporter.log(`${first.name} was elected while one doozer node was down`);
  await voters.restart();

  for (const index of [0, 1, 2]) {
    await voters.kill(index);
    await pause(downMs);
    await voters.restart();
  }
  expect(!/demot/i.test(first.log), `${first.name} is never demoted`);
  await replicate(first, second, 'stable');
  reporter.result(`${first.name} stayed primary while each doozer node was killed in turn`);

  await voters.killLeader();
  await first.switchOverTo(second);
  await replicate(second, first, 'switched over');
  reporter.result(`switched over to ${second.name} just after the doozer leader was killed`);
  await voters.restart();

  await Promise.all([second.kill(), voters.killLeader()]);
  const { tookMs } = await until('the failover', 2000 * ttlSeconds, () => findPrimary([first]));
  reporter.result(
    `failed over ${(tookMs / 1000).toFixed(1)} s after the primary and the doozer leader were killed (ttl: ${ttlSeconds} s)`,
  );
  await voters.restart();

  // Patroni may demote its primary here, if the restart takes longer than its `retry_timeout`.
  await voters.kill(0, 1, 2);
  await voters.restart();
  second.start();
  await replicate(first, second, 'recovered');
  const rows = await second.query('select count(*) from steps');
  expect(rows === '4', `the replica has 4 rows, not ${rows}`);
  reporter.result(`after all doozer nodes were killed, ${second.name} rejoined with every row`);
}

async function findPrimary(members: readonly Member[]): Promise<Member | null> {
  for (const member of members) if (await member.is('primary')) return member;
  return null;
}

/** Writes a row on the primary, and waits until the replica has it. */
async function replicate(primary: Member, replica: Member, step: string): Promise<void> {
  await until(`${primary.name} to be the primary`, 20_000, () => findPrimary([primary]));
  await primary.query(`insert into steps values ('${step}')`);
  const hasRow = async () =>
    (await replica.is('replica')) &&
    (await replica.query(`select name from steps where name = '${step}'`)) === step;
  await until(
    `${replica.name} to replicate "${step}"`,
    60_000,
    async () => (await hasRow()) || null,
    200,
  );
}
