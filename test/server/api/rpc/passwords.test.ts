import { expect, it } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { Passwords } from '../../../../src/server/api/rpc/auth/passwords.ts';

const hash = `$2a$04$${'a'.repeat(53)}`;

it('verifies each password once, lets addresses take turns, and bounds the queue', async () => {
  const verified: string[] = [];
  const passwords = new Passwords({
    random: { bytes: (count) => new Uint8Array(count) },
    errors: { runCatching: (_, __, task) => task() },
    sha256: (text) => text,
    passwordHasher: { verify: async (password) => verified.push(password) && password === 'right' },
  } as never);
  const check = (password: string, address: string) => passwords.check(password, hash, address);
  const flood = Array.from({ length: limits.passwordQueuePerAddressMax }, (_, i) =>
    check(`${i}`, 'a'),
  );
  expect(check('more', 'a')).toMatchObject({ code: 'ERR_OVERLOADED' });
  // A queued check is skipped if it has no waiting request.
  const awaited = [flood[0], flood.at(-1), check('right', 'b'), check('right', 'c')];
  await Promise.all(awaited.map((wait) => new Promise(wait)));
  expect(verified).toEqual(['0', 'right', `${flood.length - 1}`]);
  expect([check('right', 'd'), check('0', 'd')]).toEqual([true, false]);
});
