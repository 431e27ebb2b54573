import type { Drill } from '../run.ts';
import { freePorts } from '../support/processes.ts';
import { findProgram } from '../support/programs.ts';
import { expect, pause, until } from '../support/wait.ts';
import { etcdctl, Member, toUrl } from './member.ts';

export const drill: Drill = async (scratch, reporter) => {
  findProgram('etcdctl', "Debian's etcd-client");
  const ports = await freePorts(10);
  const create = (name: string, peerUrl = toUrl(ports.pop())): Member =>
    new Member(scratch, name, toUrl(ports.pop()), peerUrl);
  const [a, b, c, mistyped] = [create('a'), create('b'), create('c'), create('mistyped')];
  const d = create('d', a.peerUrl);
  a.start();
  a.id = await a.waitUntilVoter();
  let voters = [a];
  const stopLoad = startLoad(() => voters);
  scratch.atEnd(async () => void (await stopLoad()));

  await add(voters, mistyped);
  await etcdctl(voters, 'put', 'quorum', 'kept');
  await etcdctl(voters, 'member', 'remove', mistyped.id);
  reporter.result('a member that never starts does not cost a single node its quorum');

  for (const member of [b, c]) {
    await add(voters, member, '--learner');
    member.start();
    await repeatWhile(/in sync with leader/, voters, 'member', 'promote', member.id);
    await expectVoter(member);
    voters = [...voters, member];
  }
  reporter.result('the cluster grows to three voters through learners');

  await etcdctl(voters, 'move-leader', a.id);
  await a.program?.stop('SIGKILL');
  voters = [b, c];
  await repeatWhile(/no leader|unhealthy/, voters, 'member', 'remove', a.id);
  await add(voters, d);
  d.start();
  await expectVoter(d);
  voters = [b, c, d];
  reporter.result('a new member replaces the dead leader at its URL');

  c.peerUrl = toUrl(ports.pop());
  await etcdctl(voters, 'member', 'update', c.id, `--peer-urls=${c.peerUrl}`);
  await c.program?.stop('SIGTERM');
  c.start();
  await expectVoter(c);
  await expectEqualHashes(voters);
  reporter.result('a member moves to another URL, and all hashes are equal');

  await etcdctl(voters, 'move-leader', b.id);
  voters = [c, d];
  await removeItself(b);
  await etcdctl(voters, 'move-leader', d.id);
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

async function add(voters: readonly Member[], member: Member, ...flags: string[]): Promise<void> {
  const { name, peerUrl } = member;
  const output = await etcdctl(voters, 'member', 'add', name, `--peer-urls=${peerUrl}`, ...flags);
  member.id = /Member +(\w+) added/.exec(output)?.[1] ?? '';
  const lines = output.matchAll(/^(ETCD_\w+)="(.*)"$/gm);
  member.variables = Object.fromEntries(Array.from(lines, ([, key, value]) => [key, value]));
  const isListed = async () =>
    (await etcdctl(voters, 'member', 'list')).includes(`${member.id}, unstarted`) || null;
  await until(`${name} to be listed as unstarted`, 1000, isListed);
}

async function expectVoter(member: Member): Promise<void> {
  expect((await member.waitUntilVoter()) === member.id, `${member.name} keeps the id ${member.id}`);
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
  await repeatWhile(/unhealthy/, [member], 'member', 'remove', member.id);
  await member.program?.ended;
  member.start();
  await member.program?.ended;
  const reasons = member.program?.output.match(/permanently removed/g) ?? [];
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
