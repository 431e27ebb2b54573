import { expect, it } from 'vitest';
import { maskSecretsInUrl } from '../../../src/core/secrets/index.ts';

it.each([
  ['/a?password=x&b=1', '/a?password=(hidden)&b=1'],
  ['/a?b=1&api_key=x%20y%26z', '/a?b=1&api_key=(hidden)'],
  ['/a?user%5Bpassword%5D=x', '/a?user%5Bpassword%5D=(hidden)'],
  ['/a?%70assword=x%', '/a?%70assword=(hidden)'],
  ['/a?sk=x', '/a?sk=(hidden)'],
  ['/a?next=%2Freset%3Ftoken%3Dx&b=1', '/a?next=(hidden)&b=1'],
  ['/a?db=postgres%3A%2F%2Fapp%3Ax%40db', '/a?db=(hidden)'],
  ['/a?code=4%2F0AbCdEfGh1234567890&state=1', '/a?code=(hidden)&state=1'],
  ['/a?X-Amz-Signature=0123456789abcdef0123', '/a?X-Amz-Signature=(hidden)'],
  ['/a?ghp_0123456789abcdef', '/a?(hidden)'],
  ['/verify/eyJhbGci.eyJzdWIi.c2ln', '/verify/(hidden)'],
  [
    'https://ann:x@shop.example/#access_token=x',
    'https://ann:(hidden)@shop.example/#access_token=(hidden)',
  ],
])('masks %s', (url, masked) => expect(maskSecretsInUrl(url)).toBe(masked));

it.each([
  '/auth/token',
  '/password/reset?step=2&token_ttl=60',
  '/search?q=red%20shoes&country_code=GB&sort_key=price&&',
  'https://shop.example:8443/people?mail=ann@shop.example',
])('leaves %s unchanged', (url) => expect(maskSecretsInUrl(url)).toBe(url));

it('masks the parameters that it has no time to search', () => {
  const masked = maskSecretsInUrl(`/?${'a=%20&'.repeat(1000)}password=x`);
  expect(masked).toMatch(/^\/\?a=%20&.*&a=\(hidden\)&password=\(hidden\)$/);
});
