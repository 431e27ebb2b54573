import { expect, test } from 'vitest';
import { decodeRequests } from '../../src/protocol/native/index.ts';
import { fromHex } from './support.ts';

test('decodes the float -0 as 0', () => {
  const [{ tag }] = decodeRequests(fromHex('91 92 12 ca80000000'));
  expect(tag).toBe(0);
});
