// The compiler checks that the drill has every gRPC method, native request, legacy verb and request
// of a page. HTTP routes have no such type, so these tests look for them in the source.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listHttpCalls } from '../../firedrills/overload/http-calls.ts';
import { sendRequest } from '../server/api/http/support/request.ts';
import { ServedNode } from '../server/api/listeners/support/served.ts';

const table = listHttpCalls({ lease: 1, largeRevision: 1, catalogIndex: '1' })
  .map(({ name }) => name)
  .join('\n');

/** Returns the start of every string or anchored regular expression that looks like a URL path. */
function findPaths(directory: string): string[] {
  const url = new URL(`../../src/${directory}/`, import.meta.url);
  return readdirSync(url)
    .filter((name) => name.endsWith('.ts'))
    .map((name) => readFileSync(new URL(name, url), 'utf8').replaceAll('\\', ''))
    .flatMap((source) => source.match(/(?<='|\/\^)\/\$?[a-z][a-z0-9/]*/g) ?? []);
}

test('the overload drill has every HTTP route', () => {
  const listeners = ['http', 'listeners', 'etcd/listener', 'web/listener'];
  const paths = new Set(
    ['core/catalog', ...listeners.map((name) => `server/api/${name}`)].flatMap(findPaths),
  );
  // `/client` and `/v3` have tables of their own, and `/peer` is not for clients. `/$client` is `/client` for the page.
  expect([...paths].filter((path) => !table.includes(` ${path}`)).sort()).toEqual([
    '/$client',
    '/client',
    '/peer',
    '/v3',
  ]);
});

test.each(['tree/', 'watch', 'transaction', 'leases/9', 'keys/http'])(
  'the overload drill has every method of /v1/%s',
  async (path) => {
    const { headers } = await sendRequest(await ServedNode.open(), `OPTIONS /v1/${path}`);
    for (const method of `${headers.allow}`.replace(', OPTIONS', '').split(', '))
      expect(table).toContain(`${method} /v1/${path}`);
  },
);
