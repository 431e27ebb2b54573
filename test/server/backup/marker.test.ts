import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { checkStore } from '../../../src/server/backup/marker.ts';

test.each([
  '{"format":1,"keyFingerprint":{"toString":1}}',
  '{"format":1,"holdsClaims":"false"}',
  '{"format":"1"}',
  '[',
])('rejects a backup store whose marker object has the malformed content %s', async (text) => {
  const store = { name: 'store', read: async () => utf8(text) };
  await expect(checkStore({ store, key: null })).rejects.toMatchObject({
    code: 'ERR_STORE_REFUSED',
    message: expect.stringContaining('cannot be read'),
  });
});
