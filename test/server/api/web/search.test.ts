import { expect, test } from 'vitest';
import { createPrng, utf8 } from '../../../../src/base/index.ts';
import { displayedEtcdKeyToPath, etcdKeyToPath } from '../../../../src/core/paths/index.ts';
import { PathFilter } from '../../../../src/core/paths/path-filter.ts';
import { previewBody, searchBody } from '../../../../src/core/secrets/excerpts.ts';
import { bulkRoutes } from '../../../../src/server/api/web/listener/bulk-routes.ts';
import { formatEtcdKey } from '../../../../src/web/etcd-keys.ts';
import { LiveViewFixture } from './support/page.ts';

const cafe = '/etcd/Caf=C3=A9/a=20b=';

test.each([
  ['/config/*/log*', ['/Config/web/LOG']],
  ['/c*/', ['/Config/web/LOG', cafe]],
  ['/CAFÉ/a?b', [cafe]],
  ['/etcd/caf?/*', [cafe]],
  ['/cafè/*', []],
  ['w*b', ['/Config/web/LOG', '/etcd/~web=']],
  ['/web', ['/Config/web/LOG', '/etcd/~web=']],
  ['/web/*', []],
  ['([\\', []],
])('the filter %s finds %j', (text, expected) => {
  const { node } = new LiveViewFixture();
  for (const path of ['/A/x', '/Config/web/LOG', cafe, '/etcd/~web=']) node.set(path, '');
  const filter = new PathFilter(text);
  const candidates = [...filter.scanCandidates(node.view(), null)];
  expect(candidates.filter((path) => path !== null && filter.matches(path))).toEqual(expected);
});

test('an absolute glob skips the other directories', () => {
  const { node } = new LiveViewFixture();
  for (let i = 0; i < 50; i++) node.set(`/many/${i}`, '');
  expect([...new PathFilter('/z/*').scanCandidates(node.view(), null)].length).toBeLessThan(5);
});

test('any etcd key can be found and created as the page displays it', () => {
  const random = createPrng(5);
  const parts = [...'//aX~=\\ %\0\xff', 'x41', '\xc3\x89', '\xe2\x80\xae'];
  for (let i = 0; i < 1000; i++) {
    const key = Array.from(
      { length: 1 + random.below(6) },
      () => parts[random.below(parts.length)],
    );
    const path = etcdKeyToPath(key.join(''));
    const shown = formatEtcdKey(path);
    expect([displayedEtcdKeyToPath(shown), new PathFilter(shown).matches(path)]).toEqual([
      path,
      true,
    ]);
  }
});

test('an excerpt is one short line, and a reference to a Secret is not masked', () => {
  expect(previewBody(utf8('\ufeffkind: Secret\r\nname: \u202ea\r\n'))).toEqual({
    text: 'kind: Secret name: a',
  });
  expect(previewBody(utf8('é'.repeat(5000)))).toEqual({ text: `${'é'.repeat(160)}…` });
  expect(previewBody(utf8('k8s:enc:aescbc:v1:key:'))).toEqual({
    description: 'encrypted by Kubernetes',
  });
  expect(searchBody(utf8('İİ\0\x01É.*x'), 'é.*')).toEqual({
    before: 'İİ·',
    match: 'É.*',
    after: 'x',
  });
});

test('a search masks the secrets around a match, also far into a value', () => {
  const body = utf8(`${'filler\n'.repeat(500)}TOKEN=abc\nhost=db\nSECRET=${'x'.repeat(4000)}end`);
  expect(searchBody(body, 'HOST', '/env')).toEqual({
    before: '…=(hidden) ',
    match: 'host',
    after: '=db SECRET=(hidden)',
  });
  expect(searchBody(body, 'end', '/env')).toEqual({ description: 'the match is hidden' });
});

test.each([1000, 10_000])('a search quotes nothing from a mapping of %i secrets', (count) => {
  const body = utf8(`secrets:\n${'  name: value\n'.repeat(count)}  last: hunter2`);
  expect(JSON.stringify(searchBody(body, 'last', '/config'))).toMatch(/^(?!.*(hunter2|value))\{/);
});

test("a search masks a secret variable in Kubernetes' protobuf", () => {
  const body = utf8('k8s\0:\n\n\x04PORT\x12\x0280:\x16\n\x0bDB_PASSWORD\x12\x07hunter2\x1a\0');
  expect(searchBody(body, 'password', '/pod')).toMatchObject({ after: '·(hidden)·' });
  expect(searchBody(body, 'port', '/pod').after).toContain('80');
});

test.each(['/$previews', '/$search'])(
  '%s masks a likely secret unless asked to reveal it',
  (route) => {
    const { node } = new LiveViewFixture();
    node.set('/v/a', 'token=hunter2');
    const read = (more: string): string => {
      const query = new URLSearchParams(`text=token&filter=/v/*&path=/v/a${more}`);
      const finish = (scan) => {
        let step = scan.next();
        while (!step.done) step = scan.next();
        return step.value;
      };
      const found = finish(
        bulkRoutes.get(route).scan({ node, query, findEtcdRevision: () => null }),
      );
      return finish(found.renderReadable(found.files.map(({ body }) => body)));
    };
    expect(read('')).not.toContain('hunter2');
    expect(read('&reveal')).toContain('hunter2');
  },
);

test.each(['/$previews', '/$search'])('%s can pause after masking each value', (route) => {
  const { node } = new LiveViewFixture();
  const paths = ['/v/a', '/v/b', '/v/c'];
  for (const path of paths) node.set(path, 'token=x');
  const query = new URLSearchParams(`text=token&filter=/v/*&path=${paths.join('&path=')}`);
  const scan = bulkRoutes.get(route).scan({ node, query, findEtcdRevision: () => null });
  let step = scan.next();
  while (!step.done) step = scan.next();
  const { files, renderReadable } = step.value;
  expect([...renderReadable(files.map(({ body }) => body))]).toHaveLength(paths.length);
});
