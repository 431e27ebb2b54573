// @slow
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { until } from '../../support/until.ts';
import { TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test('a full directory is reported to those who may read it, and the cluster stays healthy', async () => {
  const secrets = { rw: 'operator-secret', ro: '' };
  const { address } = await nodes.start('node', { secrets, dataDirectory: null });
  const run = async (line) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=${secrets.rw}` });
    return { status: await doozer(line.split(' '), terminal), output: terminal.output };
  };
  const get = (path, secret = '') =>
    fetch(`http://${address}${path}`, { headers: { authorization: `Bearer ${secret}` } });
  const operator = await nodes.clientWith({ addresses: [address], secret: secrets.rw });
  const blogSecret = JSON.parse(
    (await run('access add blog --write /blog/** --json')).output,
  ).secret;
  const blog = await nodes.clientWith({ addresses: [address], secret: blogSecret });
  const getStatus = async () => JSON.parse((await run('status --json')).output);
  const before = await getStatus();
  for (const path of ['/shop', '/blog']) {
    for (let i = 0; i < 4; i++) await operator.set(`${path}/${i}`, '');
  }
  await run('quota /shop --files 4');
  await run('quota /blog --files 5');

  const listCauses = async (client) =>
    (await client.admin.health()).alarms
      .filter(({ name }) => name.startsWith('directory'))
      .map(({ cause }) => cause);
  await until(async () => (await listCauses(operator)).length === 2, 'both alarms');
  expect((await listCauses(operator)).join('\n')).toMatch(
    /^(?=.*80 %[^\n]*: \/blog)(?=.*rejected[^\n]*: \/shop)/s,
  );
  expect((await listCauses(blog)).join()).not.toContain('/');
  const { verdict, why, warnings } = await getStatus();
  expect([verdict, why, warnings.length]).toEqual([before.verdict, before.why, 2]);
  expect((await get('/readyz')).status).toBe(200);

  expect((await run('du')).output).toMatch(
    /\n\n\/shop uses 100 % of its quota: 4 of 4 files. Warning: it is full.*\n\/blog uses 80 % .*nearly full.\n$/,
  );
  expect((await run('du /blog/0')).output).not.toContain('/shop');
  const { output } = await run('du /shop --depth 0 --json');
  expect(JSON.parse(output).quota).toMatchObject({ files: 4, filesMax: 4, bytesMax: null });

  const scrape = async (secret) =>
    (await (await get('/metrics', secret)).text()).match(
      /^doozer_directory_quota_(used_)?files.*/gm,
    );
  const [all, own] = await Promise.all([scrape(secrets.rw), scrape(blogSecret)]);
  expect(all).toHaveLength(4);
  expect(own).toEqual([
    'doozer_directory_quota_used_files{path="/blog"} 4',
    'doozer_directory_quota_files{path="/blog"} 5',
  ]);
});
