// @slow
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { Sandbox } from './support.ts';

test('the commands of 0.6.0 and of this release undo each other, before and after finish-upgrade', async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const startNode = (version: string) => {
    sandbox.start(version, `doozerd -l ${address} -w false -data node`);
    return sandbox.client(address);
  };
  const run = async (version: string, line: string) => {
    const { code, err, out } = await sandbox.run(version, `doozer -a ${address} ${line}`);
    expect(code, err).toBe(0);
    return out + err;
  };
  await startNode('0.6.0');
  await run('0.6.0', 'put /a 1');
  expect(await run('current', 'put /a 2 -m why')).toContain('does not record --message');
  await run('0.6.0', 'put /a 3');
  await run('0.6.0', 'undo --last --yes');
  await sandbox.stop();

  const client = await startNode('current');
  await run('current', 'finish-upgrade');
  await run('0.6.0', 'put /a 4');
  await run('current', 'put /a 5 -m why');
  const values = [];
  for (const version of ['0.6.0', 'current', 'current', '0.6.0']) {
    await run(version, 'undo --last --yes');
    values.push((await client.get('/a'))?.text());
  }
  expect(values).toEqual(['4', '2', '1', undefined]);
  const list = await run('current', 'undo /a --json');
  const rows = list.match(/^{"change".*/gm).map((line) => JSON.parse(line));
  expect(rows.slice(0, 6)).toMatchObject([
    { undone: 'all', command: null },
    { undone: 'all', message: null },
    { undone: 'all' },
    { undoes: rows[2].id },
    { undone: 'all', client: 'command' },
    { undone: 'all', command: 'put', message: 'why' },
  ]);
});
