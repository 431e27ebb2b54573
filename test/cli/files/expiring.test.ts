// The commands' treatment of files with a TTL.
import { writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { put } from '../../../src/client/connect/index.ts';
import { Namespace } from '../../../src/client/namespace.ts';
import { accessFile } from '../../server/api/rpc/support/accounts.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { useRealNode } from '../real-node.ts';

const { client, read, run, terminal } = useRealNode();
const dayMs = 86_400_000;

const readLease = async (path: string) => (await client().get(path))?.lease;
const readDaysLeft = async (path: string) => Math.ceil((await client().get(path)).leftMs / dayMs);
const waitUntilGone = (path: string) => until(async () => (await client().get(path)) === null);
const parseLines = (output: string) =>
  output
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));

async function setExpiring(path: string, body = 'x'): Promise<number> {
  await client().set(path, body, { ttl: '7d' });
  return readLease(path);
}

describe('writing a file with a TTL', () => {
  it('takes up to 366 days in put, and no lease', async () => {
    expect(await run('put /put/year x --ttl 366d')).toMatchObject({ status: 0 });
    expect(await run('put /put/day x --ttl 86400')).toMatchObject({ status: 0 });
    expect([await readDaysLeft('/put/year'), await readDaysLeft('/put/day')]).toEqual([366, 1]);
    expect((await client().admin.leases()).filter(({ files }) => files > 0)).toEqual([]);
  });

  it('takes one in the set, create and count of a transaction', async () => {
    const text =
      'then\nset /txn/a 0 "x" ttl 7d\ncreate /txn/n- "x" ttl 2d\ncount /txn/c 1 ttl 3d\n';
    const [, created] = parseLines((await run('txn --json', text)).output);
    await run('txn', 'then\ncount /txn/c 1 ttl 9d');
    expect(await Promise.all(['/txn/a', created.path, '/txn/c'].map(readDaysLeft))).toEqual([
      7, 2, 3,
    ]);
  });

  it.each([
    ['put /bad x --ttl 367d', '', 'from 1 s to 366 d'],
    ['put /bad x --ttl 999ms', '', 'from 1 s to 366 d'],
    ['put /bad x --ttl 0', '', 'from 1 s to 366 d'],
    ['put /bad x --ttl 600000', '', 'more than 24 h needs a unit'],
    ['put /bad x --ttl 1h --lease 5', '', 'cannot be combined'],
    [
      'txn',
      'set /bad "x" ttl 367d',
      'line 3, column 18: invalid value "367d" for ttl: expected a duration from 1 s to 366 d',
    ],
    ['txn', 'count /bad 1 ttl 60', 'needs a unit'],
    ['txn', 'create /bad "x" ttl', 'expected a duration'],
    ['txn', 'set /bad "x" ttl 1h lease 5', 'cannot be combined'],
    ['txn', 'set /bad "x" lease 5 ttl 1h', 'cannot be combined'],
    ['txn', 'count /bad 1 lease 5', 'only "ttl DURATION" may follow'],
  ])('refuses %s %s, and writes nothing', async (line, operation, reason) => {
    const { errors, status } = await run(line, `then\nset /bad-too "x"\n${operation}`);
    expect([status > 1, errors]).toEqual([true, expect.stringContaining(reason)]);
    expect(await client().walk('/bad*').toArray()).toEqual([]);
  });
});

describe('a file with a TTL', () => {
  it('shows its remaining time, and no lease', async () => {
    await setExpiring('/show/a');
    await client().set('/show/b', 'x');
    const tty = Object.assign(terminal(), { isOutputTty: true });
    const left = 'expires in (6d23h|7d0h)';
    expect((await run('stat /show/a', tty)).output).toMatch(new RegExp(`\n${left}\n$`));
    expect((await run('stat /show/a')).output).toMatch(/^\d+ 1\n$/);
    expect((await run('ls -l /show')).output).toMatch(
      new RegExp(`^.* a .*${left}\n(?!.*expires).* b .*\n$`),
    );
    const expiring = { path: '/show/a', lease: null, leftMs: expect.closeTo(7 * dayMs, -7) };
    expect(JSON.parse((await run('stat /show/a --json')).output)).toMatchObject(expiring);
    const [a, b] = parseLines((await run('ls /show --json')).output);
    expect([a, b.lease, b.leftMs]).toMatchObject([expiring, 0, undefined]);
    expect(JSON.parse((await run('get /show/a --json')).output).leftMs).toEqual(expiring.leftMs);
  });

  it('keeps its expiry through mv, touch, edit, config set and --lease', async () => {
    const expiry = await setExpiring('/keep/old/a.json', '{"port": 1}');
    const editing = terminal();
    editing.runEditor = async (_, file) => {
      writeFileSync(file, '{"port": 2}');
      return 0;
    };
    for (const [line, input] of [
      ['mv /keep/old /keep/new'],
      ['mv /keep/new/a.json /keep/a.json'],
      ['touch /keep/a.json'],
      ['edit /keep/a.json', editing],
      ['config set /keep/a.json port 3'],
      [`put /keep/a.json {} --lease ${expiry}`],
    ]) {
      expect([line, await run(line, input)]).toMatchObject([line, { status: 0 }]);
      const leases = (await client().walk('/keep/**').toArray()).map(({ lease }) => lease);
      expect([line, leases]).toEqual([line, [expiry]]);
    }
  });

  it('keeps its expiry when an account moves a file that another client wrote', async () => {
    const nodes = new TestNodes();
    onTestFinished(() => nodes.end());
    const { address } = await nodes.start('node', {
      dataDirectory: null,
      secrets: { rw: 'operator', ro: '' },
    });
    const operator = await nodes.clientWith({ uri: address, secret: 'operator' });
    await operator.set('/ctl/access/app', accessFile({ write: ['/app/**'] }, 'app.one'));
    await operator.set('/app/a', 'x', { ttl: '7d' });
    const { lease } = await operator.get('/app/a');
    const used = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=app.one` });
    expect([await doozer(['mv', '/app/a', '/app/b'], used), used.errors]).toEqual([0, '']);
    expect((await operator.get('/app/b')).lease).toBe(lease);
  });

  it('takes its expiry along when config set renumbers a list', async () => {
    for (const index of [0, 2]) await client().set(`/listed/hosts/${index}`, 'x');
    const expiry = await setExpiring('/listed/hosts/1');
    expect(await run('config set /listed hosts[0] --remove')).toMatchObject({ status: 0 });
    const files = await client().walk('/listed/**').toArray();
    expect(files.map(({ lease }) => lease)).toEqual([expiry, 0]);
  });

  it('keeps its expiry in the command that edit prints after a conflict', async () => {
    const expiry = await setExpiring('/conflict');
    const editing = terminal();
    editing.runEditor = async (_, file) => {
      writeFileSync(file, 'mine');
      await run('touch /conflict');
      return 0;
    };
    const { errors } = await run('edit /conflict', editing);
    await run(/run: doozer (.*)/.exec(errors)[1]);
    const file = await client().get('/conflict');
    expect([file.text(), file.lease]).toEqual(['mine', expiry]);
  });

  it.each([
    [undefined, 1, undefined],
    [[''], 1, undefined],
    [['soon', '2d'], 0, 2],
    [['permanent'], 0, Number.NaN],
  ])(
    'returns after it has gone during an edit only as the user answers: %j',
    async (answers, status, days) => {
      await setExpiring('/edited');
      const editing = Object.assign(terminal(), {
        prompt: answers && (async () => answers.shift()),
      });
      editing.runEditor = async (_, file) => {
        writeFileSync(file, 'mine');
        await client().delete('/edited');
        return 0;
      };
      expect(await run('edit /edited', editing)).toMatchObject({
        status,
        errors: expect.stringContaining('/edited has expired or was deleted'),
      });
      const file = await client().get('/edited');
      expect(file ? await readDaysLeft('/edited') : undefined).toBe(days);
    },
  );

  it('is not created again by a config apply during which it has gone', async () => {
    await setExpiring('/raced.json', '{"port": 1}');
    const { applyConfig } = Namespace.prototype;
    const spy = vi.spyOn(Namespace.prototype, 'applyConfig').mockImplementationOnce(async function (
      ...args
    ) {
      await client().delete('/raced.json');
      return applyConfig.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    const { errors } = await run('config apply /raced.json', '{"port": 2}');
    expect([errors, await client().get('/raced.json')]).toEqual([
      expect.stringContaining('has expired'),
      null,
    ]);
  });

  it('gives its expiry to a copy', async () => {
    const expiry = await setExpiring('/original/a');
    const { path } = await client().createNumbered('/original/', 'x', { lease: expiry });
    await setExpiring('/copied/a');
    expect(await run('cp -rT /original /copied')).toMatchObject({ status: 0 });
    expect([
      await readLease('/copied/a'),
      await readLease(path.replace('original', 'copied')),
    ]).toEqual([expiry, expiry]);
  });

  it('returns with its expiry through the undo that rm prints, --last and config rollback', async () => {
    const expiry = await setExpiring('/shop/key');
    for (const line of [null, 'undo --last --yes', 'config rollback /shop']) {
      await client().set('/shop/permanent', 'y');
      const { errors } = await run(line === null ? 'rm -r /shop' : 'rm /shop/key');
      const { status } = await run(line ?? `${/run: doozer (.*)/.exec(errors)[1]} --yes`);
      expect([line, status, await readLease('/shop/key')]).toEqual([line, 0, expiry]);
    }
  });

  it('becomes permanent through cp or import only if that is allowed', async () => {
    const expiry = await setExpiring('/from/a');
    await client().set('/permanent', 'y');
    for (const [line, target] of [
      ['cp /permanent /from/a', '/from/a'],
      ['import /from', '/from/a'],
    ]) {
      await client().set('/from/a', 'x', { lease: expiry });
      const before = await client().get(target);
      expect((await run(line, 'a: x')).errors).toMatch(/never expire.*--allow permanent-copy/);
      expect((await client().get(target))?.revision).toBe(before?.revision);
      await run(`${line} --allow permanent-copy`, 'a: x');
      expect([line, await readLease(target)]).toEqual([line, 0]);
    }
  });

  it('is omitted by export, and not restored by undo after a program has deleted it', async () => {
    await setExpiring('/out/a');
    const revision = await client().set('/out/b', 'y');
    const exported = await run('export /out');
    expect([JSON.parse(exported.output), exported.errors]).toEqual([
      { b: 'y' },
      expect.stringContaining('omitted 1 file with a lease or TTL'),
    ]);
    await client().deleteTree('/out');
    const { errors, output } = await run(`undo /out --to ${revision} --yes`);
    expect(output + errors).toContain('a program has written or deleted it');
    expect(await read('/out')).toEqual({ b: 'y' });
  });

  it('is omitted by export --at, even if the history no longer has its write', async () => {
    const nodes = new TestNodes();
    onTestFinished(() => nodes.end());
    const { address } = await nodes.start('node', { dataDirectory: null, historyRevisions: 20 });
    const own = await nodes.clientWith({ uri: address });
    await own.set('/past/a', 'x', { ttl: '7d' });
    await own.set('/past/b', 'y');
    await until(async () => {
      await own.transact({
        ifTrue: Array.from({ length: 100 }, (_, i) => put(`/filler/${i}`, '')),
      });
      return own.wait('/**', 2).then(
        () => false,
        () => true,
      );
    });
    const revision = await own.revision();
    await own.deleteTree('/past');
    const used = new FakeTerminal('', { DOOZER_URI: address });
    await doozer(['export', '/past', '--at', String(revision)], used);
    expect(JSON.parse(used.output)).toEqual({ b: 'y' });
  });

  it('is no lease to the lease commands, and no entry of a queue to locks', async () => {
    const expiry = await setExpiring('/lock/held');
    for (const verb of ['show', 'revoke', 'keep-alive'])
      expect((await run(`lease ${verb} ${expiry}`)).errors).toContain(
        'expiry of a file with a TTL',
      );
    await client().createNumbered('/events/', 'x', { ttl: '7d' });
    const { output } = await run('locks / --json');
    expect(parseLines(output)).toMatchObject([{ path: '/lock/held' }]);
  });
});

describe('an expiry', () => {
  it('is in the history with its time, and is no deletion to undo', async () => {
    const startMs = Date.now() - 1000;
    await client().set('/gone/a', 'x', { ttl: '1s' });
    await waitUntilGone('/gone/a');
    const { errors, output } = await run('history /gone');
    expect(output).toMatch(/\n\d{4}-.* \d+ +expired +\/gone\/a +the cluster itself\n$/);
    expect(errors).not.toContain('undo');
    const [, last] = parseLines((await run('history /gone --json --since 1h')).output);
    expect(last).toMatchObject({ event: 'del', expired: true });
    expect(new Date(last.by.time).getTime()).toBeGreaterThan(startMs);
    expect((await run('undo /gone --json')).output).toBe('');
  });

  it('does not stop the undo of the write that set the TTL', async () => {
    await client().set('/back/a', 'permanent');
    const revision = await client().set('/back/a', 'brief', { ttl: '1s' });
    await waitUntilGone('/back/a');
    expect(await run(`undo /back --change ${revision} --yes`)).toMatchObject({ status: 0 });
    expect([await read('/back'), await readLease('/back/a')]).toEqual([{ a: 'permanent' }, 0]);
  });

  it('cannot be given to a file once it has passed', async () => {
    await client().set('/late', 'x', { ttl: '1s' });
    const { value } = await client().watch('/late', { from: 1 })[Symbol.asyncIterator]().next();
    await waitUntilGone('/late');
    expect((await run(`put /late x --lease ${value.lease}`)).errors).toMatch(/expiry.*has passed/);
    expect(await client().get('/late')).toBe(null);
  });
});
