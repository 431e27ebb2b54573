// @slow
// The checks of test/server/api/rpc/hidden.test.ts, for the HTTP API and the plain HTML pages.
import { expect, onTestFinished, test } from 'vitest';
import { createPrng } from '../../../../src/base/index.ts';
import { compileGlob, type Path, path } from '../../../../src/core/paths/index.ts';
import { scale } from '../../../support/scale.ts';
import { openWeb } from '../listeners/support/web.ts';
import { accessFile } from '../rpc/support/accounts.ts';
import {
  changeHidden,
  isWritablePath,
  oneOf,
  randomGlob,
  randomPath,
} from '../rpc/support/hidden.ts';

async function openFixture() {
  const { served, at } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  await served.listener.start();
  onTestFinished(() => served.listener.stop());
  served.node.found();
  return { node: served.node, web: at, http: `http://${served.listener.address()}/v1/tree` };
}

test('gives identical responses for two trees that differ only in files the client cannot read', async () => {
  const fixtures = [await openFixture(), await openFixture()];
  const random = createPrng(1);
  const statuses = new Set<number>();
  for (let round = 0; round < scale(15, 6, 6); round++) {
    const permissions = { read: [randomGlob(random)], write: [randomGlob(random)] };
    const globs = [...permissions.read, ...permissions.write].map((text) => compileGlob(text));
    const mayRead = (at: Path) => globs.some((glob) => glob?.matches(at));
    for (const { node } of fixtures) {
      // Remove the previous round's files, which the new permissions could make visible.
      for (const [at] of node.state.files.entries()) {
        if (!at.startsWith('/ctl')) node.apply({ kind: 'delete', path: at, guard: -1 });
      }
      while (node.state.revision < 200 * (round + 1)) node.apply({ kind: 'nop' });
      node.set('/ctl/access/app', accessFile(permissions, 'app.one'));
    }
    for (let step = 0; step < 10; step++) {
      for (const { node } of fixtures) changeHidden(node, random, mayRead, false);
      const at = randomPath(random);
      const isFree = fixtures.every(({ node }) => isWritablePath(node, at));
      if (isFree && mayRead(at)) for (const { node } of fixtures) node.set(at, String(step));
      const target = oneOf(random, [randomPath(random), '/', '/ctl/access', at]);
      const query = oneOf(random, ['', '?recursive', '?local', '/']);
      const method = isFree && target === at ? oneOf(random, ['PUT', 'DELETE', 'GET']) : 'GET';
      const responses = fixtures.map(async ({ http, web }) => {
        const headers = { authorization: 'Bearer app.one' };
        const response = await fetch(`${http}${target}${query}`, { method, headers });
        const page = await fetch(`${web}${target}/?plain`.replace('//?', '/?'), { headers });
        const { status } = response;
        statuses.add(status);
        return [status, response.headers.get('etag'), await response.text(), await page.text()];
      });
      const [one, other] = await Promise.all(responses);
      expect(one, `${method} ${target}${query} ${JSON.stringify(permissions)}`).toEqual(other);
    }
  }
  expect([...statuses].sort()).toEqual(expect.arrayContaining([200, 403, 404]));
});

test('ends a watch when its secret is revoked', async () => {
  const { node, http } = await openFixture();
  node.set('/ctl/access/app', accessFile({ read: ['/config/**'] }, 'app.one'));
  const headers = { authorization: 'Bearer app.one' };
  const watch = await fetch(http.replace('tree', 'watch?glob=/**&from=0'), { headers });
  node.set('/private/x', '1');
  node.apply({ kind: 'delete', path: path('/ctl/access/app'), guard: -1 });
  const text = await watch.text();
  expect(text).not.toContain('private');
  expect(JSON.parse(text.trimEnd().split('\n').at(-1) ?? '')).toMatchObject({
    event: 'end',
    code: 'ERR_ACCESS_DENIED',
  });
});
