import { expect, test } from 'vitest';
import { parseRequestHead } from '../../../../src/agent/gateway/proxy/head.ts';

const read = (url: string) =>
  parseRequestHead({ url, method: 'GET', httpVersion: '1.0', headers: {}, rawHeaders: [] });

test.each([
  ['http://web', '/'],
  ['http://web?a', '/?a'],
  ['http://web/a?b', '/a?b'],
])('splits the absolute target %s', (url, target) => {
  expect(read(url)).toMatchObject({ host: 'web', target });
});

// With quadratic matching this takes far longer than the timeout of a test.
test('rejects an absolute target with a long host and a line feed', () => {
  expect(read(`http://${'a'.repeat(500_000)}/\n`)).toMatchObject({ status: 400 });
});
