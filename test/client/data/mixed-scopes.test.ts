import { expect, test } from 'vitest';
import {
  registerChangesSource,
  streamChanges,
  walkTogether,
} from '../../../src/client/data/changes.ts';
import { createListing } from '../../../src/client/transport/listing.ts';

/** Returns a client whose walks receive these pages in turn. */
function serve(...pages: { scopeId: number; paths: string[]; more?: boolean }[]) {
  const client = { revision: async () => 1 };
  const walk = (_glob, _options, onScopeId) => {
    const fetchPage = async () => {
      const { more = false, paths, scopeId } = pages.shift();
      onScopeId(scopeId);
      return { at: 1, ageMs: null, items: paths.map((path) => ({ path, body: [] })), more };
    };
    return createListing(fetchPage, ({ path }) => path, null, Number.POSITIVE_INFINITY);
  };
  registerChangesSource(client, { walk });
  return client;
}

test.each([[['/c']], [[]]])(
  'a listing restarts if its next page %j has another scope',
  async (paths) => {
    const client = serve(
      { scopeId: 1, paths: ['/a'], more: true },
      { scopeId: 2, paths },
      { scopeId: 2, paths: ['/b'] },
    );
    const { value } = await streamChanges(client, '/*', {}).next();
    expect(value).toMatchObject([{ kind: 'all', files: [{ path: '/b' }] }]);
  },
);

test('directories that were read with different scopes are not combined', async () => {
  const client = serve({ scopeId: 1, paths: ['/a/x'] }, { scopeId: 2, paths: [] });
  await expect(walkTogether(client, ['/a/*', '/b/*'], {})).rejects.toMatchObject({
    code: 'ERR_COMPACTED',
  });
});
