import { z } from 'zod';
import { limits } from '../../../src/base/index.ts';
import { until } from '../../support/until.ts';
import type { DoubtCase, Site } from './harness.ts';

/** Returns a step that starts a program. */
const following = (path: string, schema) => async (site: Site) => {
  await site.client.config(path, schema, { onError: () => {} });
  await until(async () => (await site.run(`config status ${path} --json`)).output !== '');
};

const shop = z.object({ port: z.number(), url: z.string().optional() });
const files = { '/shop.yaml': 'port: 80\n' };
const after = following('/shop.yaml', shop);
const correct = { line: 'config set /shop.yaml port 81', changes: { '/shop.yaml': 'port: 81\n' } };

const manyKeys = Array.from({ length: limits.transactionOperationsMax + 2 }, (_, i) => `k${i}`);
const manyFiles = (directory: string, body: string | null) =>
  Object.fromEntries(manyKeys.map((key) => [`${directory}/${key}`, body]));
const manyLines = manyKeys.map((key) => `${key}: 1\n`).join('');
const followingDirectory = following('/config/shop', shop);
const directory = { '/config/shop/port': '80' };

const uncheckedCases: DoubtCase[] = [
  {
    doubt: 'unchecked',
    command: 'import',
    files: directory,
    after: followingDirectory,
    line: 'import /config/shop',
    input: `port: eighty\n${manyLines}`,
    changes: { '/config/shop/port': 'eighty', ...manyFiles('/config/shop', '1') },
    correct: {
      line: 'import /config',
      input: `shop: {port: 81}\n${manyLines}`,
      changes: { '/config/shop/port': '81', ...manyFiles('/config', '1') },
    },
  },
  {
    doubt: 'unchecked',
    command: 'rm',
    files: directory,
    before: async (site) => {
      for (const name of ['shop', 'shop2']) await site.run(`import /config/${name}`, manyLines);
    },
    after: followingDirectory,
    line: 'rm -rf /config/shop',
    changes: { '/config/shop/port': null, ...manyFiles('/config/shop', null) },
    correct: { line: 'rm -rf /config/shop2', changes: manyFiles('/config/shop2', null) },
  },
  {
    doubt: 'unchecked',
    command: 'cp',
    files: directory,
    before: (site) => site.run('import /next', manyLines),
    after: followingDirectory,
    line: 'cp -rT /next /config/shop',
    changes: manyFiles('/config/shop', '1'),
    correct: { line: 'cp -rT /next /config/shop2', changes: manyFiles('/config/shop2', '1') },
  },
];

export const configCases: DoubtCase[] = [
  ...uncheckedCases,
  {
    doubt: 'rejected',
    command: 'config set',
    files,
    after,
    line: 'config set /shop.yaml port eighty',
    changes: { '/shop.yaml': 'port: eighty\n' },
    status: 3,
    correct,
  },
  {
    doubt: 'silent',
    command: 'config set',
    files,
    after: following(
      '/shop.yaml',
      shop.refine(({ port }) => port !== 82 || new Promise(() => {})),
    ),
    line: 'config set /shop.yaml port 82 --wait 300ms',
    changes: { '/shop.yaml': 'port: 82\n' },
    correct,
  },
  {
    doubt: 'new-name',
    command: 'config set',
    files,
    after,
    line: 'config set /shop.yaml url2 b',
    changes: { '/shop.yaml': 'port: 80\nurl2: b\n' },
    correct: {
      line: 'config set /shop.yaml url b',
      changes: { '/shop.yaml': 'port: 80\nurl: b\n' },
    },
  },
  {
    doubt: 'new-name',
    command: 'config apply',
    files: { '/shop-eu.yaml': 'port: 80' },
    after: following('/shop-eu.yaml', shop),
    line: 'config apply /shop-us.yaml',
    input: 'port: 81',
    changes: { '/shop-us.yaml': 'port: 81' },
    correct: {
      line: 'config apply /billing.yaml',
      input: 'port: 81',
      changes: { '/billing.yaml': 'port: 81' },
    },
  },
  {
    doubt: 'new-type',
    command: 'config set',
    files,
    line: 'config set /shop.yaml port eighty',
    changes: { '/shop.yaml': 'port: eighty\n' },
    correct,
  },
  {
    doubt: 'empty-list',
    command: 'config set',
    files: { '/shop/hosts/0': 'a', '/shop/users/0': 'b', '/shop/users/1': 'c' },
    line: 'config set /shop hosts[0] --remove',
    changes: { '/shop/hosts/0': null },
    correct: { line: 'config set /shop users[1] --remove', changes: { '/shop/users/1': null } },
  },
  {
    doubt: 'surplus-files',
    command: 'config apply',
    files: { '/shop/hosts/0': 'a', '/shop/hosts/1': 'b', '/shop/password': 'c' },
    line: 'config apply /shop',
    input: '{"hosts": ["d"]}',
    changes: { '/shop/hosts/0': 'd', '/shop/hosts/1': null },
    correct: { line: 'config apply /shop', input: '{"port": 1}', changes: { '/shop/port': '1' } },
  },
];
