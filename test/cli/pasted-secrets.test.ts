// No message repeats a secret that was given in the place of another value.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { showFileName } from '../../src/base/index.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { doozerd } from '../../src/cli/doozerd/main.ts';
import { maskSecrets } from '../../src/cli/kit/process/process-name.ts';
import { settingSpecs, variableName } from '../../src/cli/node-settings/names.ts';
import { createAuthority } from '../../src/io/x509/index.ts';
import { FakeTerminal } from './fake-terminal.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-pasted-'));
afterAll(() => rmSync(directory, { recursive: true }));

const { cert, key } = createAuthority('test');
/** Each value, with the part that must not appear. */
const evident = [
  [cert + key, key.split('\n')[1].slice(-20)],
  ['doozers:?ca=10.0.0.1&sk=opensesame', 'opensesame'],
];
const plain = [
  ['hunter2', 'hunter2'],
  ['/k3Jd9sLq02mZx8Vb/Tn5Rw+Yc1Ue7Ha4Gf6Po0Ii2E=', 'k3Jd9sLq02mZx8Vb'],
];

async function collect(main, words, env = {}) {
  const terminal = new FakeTerminal('', env);
  await main(words, terminal, async () => {});
  return terminal.errors + terminal.output;
}

const specs = settingSpecs.filter(({ valuePlaceholder }) => valuePlaceholder !== null);

it('doozerd hides one in any option, from any source', async () => {
  const file = join(directory, 'c.yaml');
  const others = { DOOZERD_BACKUP: directory };
  for (const { name, valuePlaceholder } of [
    ...specs,
    { name: 'config', valuePlaceholder: 'file' },
  ]) {
    for (const [value, secret] of valuePlaceholder === 'file' ? [...evident, ...plain] : evident) {
      writeFileSync(file, `${name}: ${JSON.stringify(value)}\n`);
      const flag = `--${name}=${value}`;
      const outputs = [
        await collect(doozerd, ['--print-config', flag], others),
        await collect(doozerd, ['--print-config'], { ...others, [variableName(name)]: value }),
        await collect(doozerd, ['--print-config', '--config', file], others),
      ];
      expect(outputs.join(), name).not.toContain(secret);
    }
  }
});

it.each([
  ['backup list . --backup-key', null],
  ['run --local --keep a=b --backup-key', null, 'web', '--', 'true'],
  ['gateway --tls 127.0.0.1:0 --tlscert test/support/certificates/node.pem --tlskey', null],
  ['get /a --address doozers:?ca=127.0.0.1:1', 'DOOZER_TLSCA'],
])('doozer %s hides one', async (line, variable, ...rest) => {
  for (const [value, secret] of [...evident, ...plain]) {
    const words = [...`${line}${variable === null ? '=' : ''}`.split(' '), ...rest];
    const last = words.length - rest.length - 1;
    if (variable === null) words[last] += value;
    const env = { HOME: directory, ...(variable && { [variable]: value }) };
    const output = await collect(doozer, words, env);
    expect(output).toContain('(hidden: expected the name of a file');
    expect(output).not.toContain(secret);
  }
});

it.each(['abc', 'a\\b', 'ab\\'])('masking the secret %s leaves a line of JSON valid', (secret) => {
  for (const toMessage of [(uri: string) => uri, (uri: string) => `"${uri}" is unknown`]) {
    const line = JSON.stringify(toMessage(`doozer:?sk=${secret}`));
    expect(JSON.parse(maskSecrets(line))).toBe(toMessage('doozer:?sk=***'));
  }
});

it.each(['/etc/doozer/secret', './key', '~/key', 'backup.key', 'C:\\keys\\a', '/run/secrets/db_2'])(
  'shows the missing file %s',
  (path) => expect(showFileName(path)).toBe(path),
);
