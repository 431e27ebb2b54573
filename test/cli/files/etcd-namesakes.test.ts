// @slow
import { beforeAll, expect, it } from 'vitest';
import { until } from '../../support/until.ts';
import { useRealNode } from '../real-node.ts';

const node = useRealNode();
beforeAll(async () => {
  await node.fill('/etcd', { 'app/colour=': 'red', '~plain=': '1', 'a=20b=': '1', 'both=': '1' });
  await node.client().set('/both', 'file');
});

const keyAdvice =
  '; an etcd key has that name, so use the path /etcd/app/colour= or run: etcdctl get /app/colour';
const prefixAdvice =
  '; etcd keys start with that name, so use the path /etcd/app or run: etcdctl get --prefix /app/';

it.each([
  ['cat /app/colour', 1, keyAdvice],
  ['cat /etcd/app/colour', 1, keyAdvice],
  ['cat /plain', 1, 'use the path /etcd/~plain= or run: etcdctl get plain'],
  ['get /app/colour', 0, keyAdvice],
  ['get --prefix /app/', 0, prefixAdvice],
  ['stat /app/colour', 2, keyAdvice],
  ['ls /app', 1, prefixAdvice],
  ['tree /app', 1, prefixAdvice],
  ['find /app', 0, prefixAdvice],
  ['du /app', 1, prefixAdvice],
  ['export /app', 1, prefixAdvice],
  ['cp /app/colour /x', 1, keyAdvice],
  ['mv /app /x', 1, prefixAdvice],
  ['history /app/*', 0, prefixAdvice],
  ['rm /app/colour', 1, keyAdvice],
  ['rm -rf /app', 0, prefixAdvice],
  ['del /app/colour -1', 0, keyAdvice],
  ['del --prefix /app/ --yes', 0, prefixAdvice],
  ['history --at now /app/colour', 1, keyAdvice],
  ['edit /app/colour', 0, keyAdvice],
])('%s says how to reach the etcd key', async (line, status, advice) => {
  const result = await node.run(line);
  expect(result).toMatchObject({ status, errors: expect.stringContaining(advice) });
  expect(await node.client().get('/etcd/app/colour=')).not.toBeNull();
});

it.each(['wait', 'watch'])('%s says how to reach the etcd key', async (command) => {
  const terminal = node.terminal();
  const watching = node.run(`${command} /app/colour`, terminal);
  await until(() => terminal.errors !== '', 'the advice');
  terminal.pressCtrlC();
  expect((await watching).errors).toContain(keyAdvice);
});

it.each(['cat /other', 'get /other', 'cat /ap', 'rm -f /other', 'del /both -1'])(
  '%s does not mention etcd',
  async (line) => {
    expect((await node.run(line)).errors).not.toContain('etcd');
  },
);

it('HTTP says how to reach the etcd key', async () => {
  const get = async (path: string) => {
    const response = await fetch(`http://${node.address()}/v1/tree${path}`);
    return [response.status, (await response.json()).detail];
  };
  expect(await get('/app/colour')).toEqual([404, `"/app/colour" does not exist${keyAdvice}`]);
  expect(await get('/app/?recursive')).toEqual([404, expect.stringContaining(prefixAdvice)]);
  expect(await get('/other')).toEqual([404, '"/other" does not exist']);
});
