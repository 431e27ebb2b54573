// @slow
// Provokes many errors with known secrets, then searches all output and files for those secrets.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { connect as dialTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { must } from '../../src/base/index.ts';
import { connect } from '../../src/client/connect/index.ts';
import { until } from '../support/until.ts';
import { startProgram } from './program.ts';

const secret = 'S3same-open_Rw';
const readSecret = 'S3same-peep_Ro';
const wrong = 'S3same-wrong';
const secrets = [secret, readSecret, wrong];

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'doozer-secrets-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function start(words: readonly string[], env: Record<string, string> = {}) {
  const program = startProgram(words, { cwd: directory, env });
  program.input.end();
  return program;
}

/** Returns the command line that `ps` would show. */
const readPsOutput = (child: ChildProcess): string =>
  readFileSync(`/proc/${child.pid}/cmdline`, 'latin1').replaceAll('\0', ' ');

const filesIn = (path: string): string[] =>
  statSync(path).isDirectory()
    ? readdirSync(path).flatMap((name) => filesIn(join(path, name)))
    : [path];

it.runIf(process.platform === 'linux')(
  'secrets never appear in logs, errors, files, the process list or the tree',
  async () => {
    const env = { DOOZER_RWSECRET: secret, DOOZER_ROSECRET: readSecret };
    const words = [
      'doozerd',
      '-l',
      '127.0.0.1:0',
      '-w',
      'false',
      '--data-dir',
      join(directory, 'data'),
    ];
    const node = start(words, env);
    const found = () => /"address":"(127\.0\.0\.1:[0-9]+)"/.exec(node.said.errors)?.[1];
    await until(() => found() !== undefined, 'the address in the log');
    const address = must(found() ?? null, 'the node listens');
    const uri = (sk: string) => `doozer:?ca=${address}&sk=${sk}`;
    const client = await connect(uri(secret));
    const heard: string[] = [];

    // Fail at every entry point: the native client, a legacy client, a joining node and an invalid
    // URI.
    const failing = [
      start(['doozer', '-a', uri(wrong), 'get', '/a']),
      start(['doozer', '-a', `doozer:?ca=${address}?sk=${secret}`, 'get', '/a']),
      start(['doozer', uri(secret), 'get', '/a']),
      start(['doozerd', '-l', '127.0.0.1:0', '-w', 'false', '--data-dir', 'none', '-a', address], {
        DOOZER_RWSECRET: wrong,
      }),
      start(['doozerd', '-b', `doozer:?ca=a:b:c&sk=${secret}`]),
    ];
    const old = dialTcp(Number(address.split(':')[1]), '127.0.0.1');
    const value = Buffer.from(wrong);
    const access = Buffer.concat([Buffer.from([0x10, 99, 0x2a, value.length]), value]);
    old.write(Buffer.concat([Buffer.from([0, 0, 0, access.length]), access]));
    heard.push((await once(old, 'data')).toString());
    old.destroy();
    expect(heard[0]).toContain('permission denied');
    for (const { exit } of failing) expect(await exit).not.toMatchObject({ code: 0 });

    const watching = start(['doozer', '-a', uri(secret), 'watch', '/ctl/**']);
    await until(
      () => readPsOutput(watching.child).includes('sk=***'),
      'the secret to be masked in the arguments',
    );
    expect(readPsOutput(watching.child)).toContain(`doozer:?ca=${address}&sk=*** watch /ctl/**`);

    for await (const { path, body } of client.walk('/**')) {
      heard.push(path, Buffer.from(body).toString('latin1'));
    }
    await client.close();
    const processes = readPsOutput(node.child) + readPsOutput(watching.child);
    watching.child.kill('SIGTERM');
    node.child.kill('SIGTERM');
    expect(await node.exit).toMatchObject({ code: 0 });

    const files = filesIn(directory).map((file) => readFileSync(file, 'latin1'));
    const said = [node, watching, ...failing].flatMap(({ said }) => [said.output, said.errors]);
    const written = [...said, ...heard, ...files, processes].join('\n');
    expect(files.length).toBeGreaterThan(3);
    expect(written.length).toBeGreaterThan(1000);
    for (const each of secrets) expect(written.includes(each), each).toBe(false);
  },
);
