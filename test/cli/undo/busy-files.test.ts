// @slow
// An undo beside a file that is rewritten until the history drops its versions, on a real node.
import { afterEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { sampleValue, tinyValueCache } from '../../server/daemon/support/disk-values.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

it('undoes the changes of other files, and never passes over a dropped version', async () => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(200_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(50_000);
  const daemon = await nodes.start('a', { minVoters: 1, eventSeconds: 3600, ...tinyValueCache });
  const [client, named] = [await nodes.client(daemon), await nodes.client(daemon)];
  async function run(line: string) {
    const terminal = new FakeTerminal('', { DOOZER_URI: daemon.address });
    await doozer(line.split(' '), terminal);
    return terminal.output + terminal.errors;
  }
  const rewrite = async (count) => {
    for (let i = 0; i < count; i++) await client.set('/busy', sampleValue(i, 10_000));
  };
  await client.count('/n', 1);
  const written = await client.set('/quiet/a', 'old');
  await client.count('/n', 1);
  await rewrite(3);
  const removal = /--change (\S+)/.exec(await run('rm -r /quiet'))?.[1];
  await run('put /busy mine');
  await rewrite(2);
  await named.admin.beginChange();
  await named.set('/busy', 'half');
  const middle = await named.set('/other', 'half');
  const partial = named.admin.getChangeId();
  const next = await client.set('/busy', sampleValue(0, 10_000));
  await rewrite(29);

  const list = await run('undo /');
  expect(list).toContain('omits versions of these busy files: /busy');
  expect(list).toContain(`only a part of these changes: ${partial}`);
  expect(await run(`undo --yes --change ${partial}`)).toMatch(
    /nothing was changed.*write to \/busy at revision \d+ was dropped/s,
  );
  expect(await run(`undo --dry-run /other --change ${partial}`)).toContain('the busy file /busy');
  expect(await run(`undo --dry-run / --change ${middle}-${middle}`)).toContain('0 skipped');
  expect(await run(`undo --dry-run / --change ${middle}-${next}`)).toContain('skip /busy');
  expect(await run(`undo --yes /busy --to ${middle}`)).toMatch(
    /no backup provides that state.*nothing was undone/s,
  );
  expect(await run(`undo --dry-run --json / --to ${middle}`)).toContain('"reason":"busyFile"');
  expect(await run('undo --yes --last')).toMatch(/Error: your later change .* was dropped/);
  expect(await run(`history --at ${middle} /busy`)).toContain('compacted');
  expect(await run('history /quiet')).toMatch(
    /written, 3 bytes +\/quiet\/a .*\n.*deleted +\/quiet\/a /,
  );
  expect(await run('history --json /other')).toContain('"body":"half"');
  expect(await run('history /busy')).toContain('omits versions of these busy files: /busy');
  expect(await run(`history --at ${written} /quiet/a`)).toMatch(/^olddoozer: warning/);
  expect(await run(`history --at ${written} /other`)).toContain('did not exist');
  expect(await run(`history --at ${written} /n`)).toContain('compacted');
  await expect(client.watch('/busy', { from: middle }).next()).rejects.toMatchObject({
    code: 'ERR_COMPACTED',
  });
  const query = { glob: '/**', unit: 'revision', after: middle, includesBodies: false } as const;
  for (const options of [{ allowsGaps: true }, { allowsBusyGaps: true }])
    await expect(client.admin.history({ ...query, ...options })).rejects.toMatchObject({
      code: 'ERR_COMPACTED',
    });

  expect(await run(`undo --yes --change ${removal}`)).toContain('undone: 1 file changed');
  expect((await client.get('/quiet/a'))?.text()).toBe('old');
});

it('undoes the changes beside a directory whose files come and go, and names that directory once', async () => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(200_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(50_000);
  const daemon = await nodes.start('b', { minVoters: 1, eventSeconds: 3600 });
  const client = await nodes.client(daemon);
  async function run(line: string) {
    const terminal = new FakeTerminal('', { DOOZER_URI: daemon.address });
    await doozer(line.split(' '), terminal);
    return terminal.output + terminal.errors;
  }
  const churn = async (first: number) => {
    for (let i = first; i < first + 40; i++) {
      await client.set(`/shop/orders/${i}`, sampleValue(i, 4000));
      await client.delete(`/shop/orders/${i}`);
    }
  };
  const revision = await client.set('/shop/config', 'old');
  await client.set('/shop/config', 'new');
  await churn(0);
  await client.set('/shop/orders/pending', 'apples');
  const removal = /--change (\S+)/.exec(await run('rm -r /shop/orders'))?.[1];
  await churn(40);

  const plan = await run(`undo /shop --to ${revision} --dry-run`);
  expect(plan).toContain('revert /shop/config');
  expect(plan).toContain('skip /shop/orders/...');
  expect(plan).not.toContain('/shop/orders/79');
  expect(await run(`undo /shop/config --to ${revision} --dry-run`)).toContain('0 skipped');
  await run(`undo --yes --change ${removal}`);
  expect((await client.get('/shop/orders/pending'))?.text()).toBe('apples');
});
