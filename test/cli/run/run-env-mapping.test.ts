import { expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { toVariables } from '../../../src/cli/doozer/run/env-from.ts';

const directory = (path, files) => ({
  path,
  files: new Map(
    Object.entries(files).map(([name, body]) => [`${path}/${name}`, { body: Buffer.from(body) }]),
  ),
});

it('maps names as export does, keeps values exactly, and lets a later directory override', () => {
  const common = directory('/all', { LEVEL: 'info', 'db/host': 'a', 'x.y-z': '', ENV: 'é\n' });
  expect(toVariables([common, directory('/web', { LEVEL: '007' })], [])).toEqual({
    state: { LEVEL: '007', db__host: 'a', 'x.y-z': '', ENV: 'é\n' },
    warnings: [],
  });
});

it.each([
  ['a=b', 'a name may contain only'],
  ['db__host', '"__" must stand for "/"'],
  ['DOOZER_URI', 'reserved'],
  ['PATH', '--env-allow PATH'],
  ['LD_PRELOAD', '--env-allow LD_PRELOAD'],
  ['NODE_OPTIONS', '--env-allow NODE_OPTIONS'],
  ['https_proxy', '--env-allow https_proxy'],
])('ignores the file %s with a warning', (name, reason) => {
  const { state, warnings } = toVariables([directory('/web', { 'db/host': 'a', [name]: 'b' })], []);
  expect([state, warnings]).toEqual([{ db__host: 'a' }, [expect.stringContaining(reason)]]);
});

it('accepts a protected variable that is allowed', () => {
  const files = directory('/web', { NODE_OPTIONS: '-a', NODE_PATH: '/b' });
  expect(toVariables([files], ['NODE_OPTIONS']).state).toEqual({ NODE_OPTIONS: '-a' });
});

const many = (count, body) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`V${i}`, body]));

it.each([
  ['there are no files below /web', {}],
  ['/web/A contains a NUL byte, or is not UTF-8 text', { A: 'secret\0' }],
  ['/web/A contains a NUL byte, or is not UTF-8 text', { A: [0xff] }],
  ['/web/A has more than 102400 bytes', { A: 'x'.repeat(limits.runEnvValueBytesMax + 1) }],
  ['the files below /web have more than 524288 bytes', many(6, 'x'.repeat(100_000))],
  ['there are more than 2000 files below /web', many(2001, '')],
])('rejects the whole set because %s', (reason, files) => {
  expect(toVariables([directory('/web', files)], []).state).toBe(reason);
});
