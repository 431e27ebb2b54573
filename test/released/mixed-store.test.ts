// @slow
// 0.2.0 accepted unencrypted objects in an encrypted store. They are now rejected until an operator encrypts them.

import { writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { eventually } from '../support/until.ts';
import { Sandbox } from './support.ts';

const key = '-backup-key store-encrypted.key';
const rejection = /it is not encrypted, .* doozer backup encrypt/;
let sandbox;
// The tests change different stores.
beforeAll(() => {
  sandbox = new Sandbox().unpack('0.2.0', 'folders.tgz', ['*store-*', '*keep-*']);
  sandbox.unpack('0.2.0', 'mixed-store.tgz');
});
afterEach(() => sandbox.stop());
afterAll(() => sandbox.remove());

const encrypt = (args) => sandbox.run('current', `doozer backup encrypt ${args}`);

async function migrate(store) {
  const listed = await encrypt(`${key} ${store}`);
  expect(listed).toMatchObject({ code: 1, out: expect.stringMatching(/^(unencrypted \S+\n)+$/) });
  const out = listed.out.replaceAll('unencrypted', 'encrypted');
  expect(await encrypt(`${key} -yes ${store}`)).toMatchObject({ code: 0, out });
  expect(await encrypt(`${key} ${store}`)).toMatchObject({ code: 0, out: '' });
}

it('a backup that was started without encryption and given a key later is readable only after `backup encrypt`', async () => {
  const refused = (reason) => ({ code: 2, out: '', err: expect.stringMatching(reason) });
  expect(await encrypt(`${key} -yes store-plain`)).toMatchObject(refused(/is not encrypted/));
  const read = () =>
    sandbox.run('current', `doozer backup get ${key} store-mixed /store-plain/moment`);
  expect(await read()).toMatchObject(refused(rejection));

  writeFileSync(sandbox.path('other.key'), 'x'.repeat(32));
  expect(await encrypt('-backup-key other.key -yes store-mixed')).toMatchObject(
    refused(/is encrypted with key/),
  );
  await migrate('store-mixed');
  expect(await read()).toMatchObject({ code: 0, out: 'late' });
});

it('a -keep directory that was saved without encryption and given a key later is loaded only after `backup encrypt`', async () => {
  writeFileSync(sandbox.path('keep-plain/doozer-run'), sandbox.read('keep-encrypted/doozer-run'));
  const line = `doozer run -local -state state -keep kept=keep-plain ${key} shop --`.split(' ');
  const program = 'console.log("program started"); setInterval(() => {}, 1000)';
  const start = () => sandbox.start('current', [...line, process.execPath, '-e', program]);
  const before = start();
  await eventually(() => expect(before.output).toMatch(rejection));
  await before.stop();
  expect(before.output).not.toMatch(/^program started/m);

  await migrate('keep-plain');
  const after = start();
  await eventually(() => expect(after.output).toMatch(/^program started/m));
  expect(sandbox.read('kept/sub/run.sh')).toMatch(/^#!/);
});
