import type { Drill } from '../run.ts';
import { Cluster } from '../support/etcd/cluster.ts';
import { doozerEtcd, type Member } from '../support/etcd/member.ts';
import { runTool } from '../support/etcd/tools.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { expect, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['etcdctl'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

/** In hexadecimal, as `etcdctl` prints them. */
const ids = new Map<Member, string>();
const getId = (member: Member): string => ids.get(member) ?? '';

export const drill: Drill = async (scratch, reporter) => {
  const cluster = await Cluster.plan(scratch, 'members', doozerEtcd);
  const [a, b, c, d, mistyped] = cluster.machines;
  d.peerUrl = a.peerUrl;
  cluster.configure([a]);
  a.start();
  ids.set(a, await waitUntilVoter(a));
  let voters = [a];
  const stopLoad = startLoad(() => voters);
  scratch.atEnd(async () => void (await stopLoad()));

  await add(voters, mistyped);
  await etcdctl(voters, 'put', 'quorum', 'kept');
  await etcdctl(voters, 'member', 'remove', getId(mistyped));
  reporter.result('a member that never starts does not cost a single node its quorum');

  for (const member of [b, c]) {
    await add(voters, member, '--learner');
    member.start();
    await repeatWhile(/in sync with leader/, voters, 'member', 'promote', getId(member));
    await expectVoter(member);
    voters = [...voters, member];
  }
  reporter.result('the cluster grows to three voters through learners');

  await etcdctl(voters, 'move-leader', getId(a));
  await a.program?.stop('SIGKILL');
  voters = [b, c];
  await repeatWhile(/no leader|unhealthy/, voters, 'member', 'remove', getId(a));
  await add(voters, d);
  d.start();
  await expectVoter(d);
  voters = [b, c, d];
  reporter.result('a new member replaces the dead leader at its URL');

  c.peerUrl = await cluster.allocateUrl();
  c.variables['ETCD_INITIAL_ADVERTISE_PEER_URLS'] = c.peerUrl;
  await etcdctl(voters, 'member', 'update', getId(c), `--peer-urls=${c.peerUrl}`);
  await c.program?.stop('SIGTERM');
  c.start();
  await expectVoter(c);
  await expectEqualHashes(voters);
  reporter.result('a member moves to another URL, and all hashes are equal');

  await etcdctl(voters, 'move-leader', getId(b));
  voters = [c, d];
  await removeItself(b);
  await etcdctl(voters, 'move-leader', getId(d));
  voters = [d];
  await removeItself(c);
  reporter.result('the cluster shrinks to one voter, and the removed members stay out');

  const { acknowledged, failedCount } = await stopLoad();
  await d.program?.stop('SIGKILL');
  d.start();
  await expectVoter(d);
  const listed = (await etcdctl(voters, 'member', 'list')).trim();
  expect(!listed.includes('\n'), `one member is left: ${listed}`);
  const stored = new Set(
    (await etcdctl(voters, 'get', '--prefix', '--keys-only', 'load/')).split('\n'),
  );
  const lost = acknowledged.filter((key) => !stored.has(key));
  expect(acknowledged.length > 0 && lost.length === 0, `no write is lost: ${lost.join()}`);
  reporter.result(`it has all ${acknowledged.length} acknowledged writes; ${failedCount} failed`);
};

function etcdctl(members: readonly Member[], ...args: string[]): Promise<string> {
  const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`;
  return runTool('etcdctl', [endpoints, '--command-timeout=15s', ...args]);
}

/** Waits until the member lists itself as a started voter, and returns its id there. */
async function waitUntilVoter(member: Member): Promise<string> {
  const row = new RegExp(`^(\\w+), started, ${member.name}, ${member.peerUrl}, \\S+, false$`, 'm');
  const findId = async () => row.exec(await etcdctl([member], 'member', 'list'))?.[1] ?? null;
  return (await until(`${member.name} to vote`, 15_000, findId, 200)).value;
}

async function add(voters: readonly Member[], member: Member, ...flags: string[]): Promise<void> {
  const { name, peerUrl } = member;
  const output = await etcdctl(voters, 'member', 'add', name, `--peer-urls=${peerUrl}`, ...flags);
  ids.set(member, /Member +(\w+) added/.exec(output)?.[1] ?? '');
  const lines = output.matchAll(/^(ETCD_INITIAL\w+)="(.*)"$/gm);
  member.initialFlags = {};
  member.variables = Object.fromEntries(Array.from(lines, ([, key, value]) => [key, value]));
  const isListed = async () =>
    (await etcdctl(voters, 'member', 'list')).includes(`${getId(member)}, unstarted`) || null;
  await until(`${name} to be listed as unstarted`, 1000, isListed);
}

async function expectVoter(member: Member): Promise<void> {
  expect(
    (await waitUntilVoter(member)) === getId(member),
    `${member.name} keeps the id ${getId(member)}`,
  );
}

/** Repeats a command while it fails with `refusal`. Any other error fails the drill. */
async function repeatWhile(
  refusal: RegExp,
  voters: readonly Member[],
  ...args: string[]
): Promise<void> {
  const attempt = () =>
    etcdctl(voters, ...args).catch((error: Error) => (refusal.test(error.message) ? null : error));
  const { value } = await until(args.join(' '), 15_000, attempt, 300);
  if (value instanceof Error) throw value;
}

async function expectEqualHashes(voters: readonly Member[]): Promise<void> {
  const { header } = JSON.parse(await etcdctl(voters, 'put', 'hashed', 'now', '--write-out=json'));
  for (const member of voters) await etcdctl([member], 'get', 'hashed');
  const output = await etcdctl(voters, 'endpoint', 'hashkv', `--rev=${header.revision}`);
  const hashes = output
    .trim()
    .split('\n')
    .map((line) => line.split(', ')[1]);
  expect(hashes.length === voters.length && new Set(hashes).size === 1, `equal hashes: ${output}`);
}

async function removeItself(member: Member): Promise<void> {
  await repeatWhile(/unhealthy/, [member], 'member', 'remove', getId(member));
  await member.program?.ended;
  const restarted = member.start();
  await restarted.ended;
  const reasons = restarted.output.match(/permanently removed/g) ?? [];
  expect(reasons.length >= 2, `${member.name} exits with the reason, also after a restart`);
}

/** Starts two writers of new keys. Returns a function that stops them. */
function startLoad(
  getVoters: () => readonly Member[],
): () => Promise<{ acknowledged: string[]; failedCount: number }> {
  const acknowledged: string[] = [];
  let startedCount = 0;
  let isStopping = false;
  const write = async (): Promise<void> => {
    while (!isStopping) {
      const key = `load/${startedCount++}`;
      await etcdctl(getVoters(), 'put', key, key.repeat(500)).then(
        () => acknowledged.push(key),
        () => {},
      );
      await pause(20);
    }
  };
  const writing = Promise.all([write(), write()]);
  return async () => {
    isStopping = true;
    await writing;
    return { acknowledged, failedCount: startedCount - acknowledged.length };
  };
}
