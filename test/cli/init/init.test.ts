import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { createPrivateFiles } from '../../../src/cli/doozer/init/private-files.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { parseUri } from '../../../src/client/connect/index.ts';
import { useS3Env } from '../../io/object-store/support/env.ts';
import { s3Server } from '../../io/object-store/support/s3-server.ts';
import { runOfflineCommand } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const seeds = ['--seed', '10.0.0.1,10.0.0.2,10.0.0.3'];
const start = process.cwd();
let directory;
let store;
beforeEach(() => {
  directory = realpathSync(mkdtempSync(join(tmpdir(), 'doozer-init-')));
  store = join(directory, 'store');
  for (const name of ['store', 'work']) mkdirSync(join(directory, name));
  process.chdir(join(directory, 'work'));
});
afterEach(() => {
  process.chdir(start);
  rmSync(directory, { recursive: true });
});

async function run(words, env = {}) {
  const terminal = new FakeTerminal('', env);
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}
const init = (...words) => run(['init', ...words]);

/** Returns the options with which `doozerd` would start a node. */
async function readOptions(...words) {
  let options;
  const terminal = new FakeTerminal('', {});
  await doozerd(words, terminal, async (given) => {
    options = given;
  });
  expect(terminal.errors).toBe('');
  return options;
}

function readVariables(file) {
  const script = '. "./$0"; printf "%s\\n%s" "$DOOZER_URI" "$DOOZER_BACKUP_SECRET"';
  const [uri, key] = execFileSync('sh', ['-c', script, file], { encoding: 'utf8' }).split('\n');
  return { DOOZER_URI: uri, DOOZER_BACKUP_SECRET: key };
}

describe('doozer init', () => {
  it('writes two private files that agree, and prints none of their secrets', async () => {
    const { status, output, errors } = await init('prod', ...seeds, '--backup', '../store');
    expect(status).toBe(0);
    expect(readdirSync('.').map((name) => [name, statSync(name).mode & 0o777])).toEqual([
      ['prod.env', 0o600],
      ['prod.yaml', 0o600],
    ]);
    const options = await readOptions('--config', 'prod.yaml');
    const variables = readVariables('prod.env');
    expect(options).toMatchObject({
      clusterName: 'prod',
      listen: '0.0.0.0:8046',
      seeds: ['10.0.0.1:8046', '10.0.0.2:8046', '10.0.0.3:8046'],
      minVoters: 3,
      backup: { url: store, keyText: variables.DOOZER_BACKUP_SECRET },
    });
    expect(parseUri(variables.DOOZER_URI)).toMatchObject({
      addresses: options.seeds,
      secret: options.secrets.rw,
    });
    const authority = (await run(['access', 'ca'], variables)).output;
    expect(readFileSync('prod.yaml', 'utf8').replaceAll('\n  ', '\n')).toContain(authority);
    const secrets = [options.secrets.rw, options.secrets.ro, options.backup.keyText];
    expect(new Set(secrets.filter((text) => text.length === 64)).size).toBe(3);
    for (const secret of [...secrets, 'PRIVATE']) expect(output + errors).not.toContain(secret);
    expect(output).toContain(
      'doozerd restore --config prod.yaml --replace\n\nIf that node has its data elsewhere, add --data-dir',
    );
    expect(errors).toContain(`every server must mount the same ${store}`);
  });

  it("binds the store to the key in the operator's file", async () => {
    await init('prod', ...seeds, '--backup', store);
    await init('other', ...seeds, '--backup', store, '--defer-backup');
    const list = (env) => run(['backup', 'list', store], env);
    expect(await list(readVariables('prod.env'))).toMatchObject({ status: 0 });
    expect((await list({})).errors).toContain('but no key was given');
    expect((await list(readVariables('other.env'))).errors).toContain('DOOZER_BACKUP_SECRET');
    writeFileSync('key', `${readVariables('prod.env').DOOZER_BACKUP_SECRET}\n`);
    const withFile = ['backup', 'list', store, '--backup-key', 'key'];
    expect(await run(withFile, readVariables('other.env'))).toMatchObject({ status: 0 });
  });

  it('gives a node that denies anonymous reads, and a backup that its file alone restores @slow', async () => {
    const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    await init('prod', '--seed', addresses.join(), '--backup', store);
    const alone = [
      '--seed',
      addresses[0],
      '--min-voters',
      '1',
      '--web',
      'false',
      '--data-dir',
      'data',
    ];
    const words = [join(start, 'bin/doozerd.js'), '--config', 'prod.yaml', ...alone];
    const node = spawn(process.execPath, words, { stdio: ['ignore', 'ignore', 'pipe'] });
    onTestFinished(() => void node.kill('SIGKILL'));
    const log = node.stderr.toArray();
    const operator = readVariables('prod.env');
    await until(async () => (await run(['put', '/a', 'kept'], operator)).status === 0);
    const anonymous = { DOOZER_URI: operator.DOOZER_URI.replace(/&sk=.*/, '') };
    expect((await run(['cat', '/a'], anonymous)).errors).toContain('permission denied');
    await until(
      async () => (await run(['backup', 'get', store, '/a'], operator)).output === 'kept',
    );
    node.kill();
    await once(node, 'exit');
    expect((await log).join('')).not.toContain(operator.DOOZER_BACKUP_SECRET);
    expect(await runOfflineCommand('restore', '--config', 'prod.yaml', 'copy')).toMatchObject({
      status: 0,
      output: expect.stringContaining('restored  cluster "prod"'),
    });
  });

  it('keeps the files if S3 fails after its test, and prints the command that finishes @slow', async () => {
    const server = await s3Server();
    onTestFinished(server.close);
    useS3Env(server.endpoint);
    const [{ env }, url] = [process, 's3://backups/prod'];
    server.fault = ({ key, method }) =>
      method === 'PUT' && key.endsWith('doozer-backup')
        ? { status: 403, code: 'AccessDenied' }
        : undefined;
    expect(await run(['init', 'prod', ...seeds, '--backup', url], env)).toMatchObject({
      status: 2,
      errors: expect.stringContaining(`run: . ./prod.env && doozer backup init ${url}\n`),
    });
    server.fault = () => undefined;
    const retry = await run(['backup', 'init', url], { ...env, ...readVariables('prod.env') });
    expect(retry.output).toContain('encrypted with key');
    expect(readFileSync('prod.yaml', 'utf8')).not.toContain(env.AWS_SECRET_ACCESS_KEY);
  });

  it('writes nothing if the store is used or missing', async () => {
    await run(['backup', 'init', store]);
    expect(await init('prod', ...seeds, '--backup', store)).toMatchObject({
      status: 1,
      errors: expect.stringContaining('already a backup store'),
    });
    expect(await init('prod', ...seeds, '--backup', `${store}-typo`)).toMatchObject({
      status: 2,
      errors: expect.stringContaining('--defer-backup'),
    });
    expect(readdirSync('.')).toEqual([]);
  });

  it.each([
    ['prod.yaml', (path) => writeFileSync(path, 'mine')],
    ['prod.env', (path) => symlinkSync('target', path)],
  ])('changes nothing if %s exists', async (name, create) => {
    create(name);
    const { ctimeMs } = statSync('.');
    expect(await init('prod', ...seeds, '--backup', store)).toMatchObject({
      status: 1,
      errors: expect.stringContaining(`${name} already exists`),
    });
    expect([statSync('.').ctimeMs, readdirSync(store)]).toEqual([ctimeMs, []]);
  });

  it('removes the first file if the second appears meanwhile', () => {
    symlinkSync('target', 'second');
    const files = ['first', 'second'].map((path) => ({ path, text: 'secret' }));
    expect(() => createPrivateFiles(files)).toThrow('second already exists');
    expect(readdirSync('.')).toEqual(['second']);
  });

  it('removes the files if doozerd would reject them', async () => {
    const result = await init('prod', ...seeds, '--backup', 's3://b/$(NAME)', '--defer-backup');
    expect(result).toMatchObject({ status: 2, output: '' });
    expect(result.errors).toContain('contains a variable');
    expect(readdirSync('.')).toEqual([]);
  });

  it.each(['null', '007', '~', '-x', '@a:,'])('keeps the name %j as text', async (name) => {
    const odd = join(directory, `it's: #"a" \\ $(b) \`c\``);
    const { output } = await init(...seeds, '--backup', odd, '--defer-backup', '--', name);
    const printed = output.split('\n').filter((line) => /^ {2}(doozerd --|.* && )/.test(line));
    const script = `doozer() { echo "$3"; }; doozerd() { echo "$2"; }\n${printed.join('\n')}`;
    const [url, file] = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\n');
    expect(url).toBe(odd);
    expect(await readOptions('--config', file)).toMatchObject({
      clusterName: name,
      backup: { url: odd },
    });
  });

  it.each([
    ['DB.example --seed-count 5', { listen: '0.0.0.0:8046', seedCount: 5 }],
    ['a:9000,b:9000 --seed c:9000', { listen: '0.0.0.0:9000' }],
    ['fd00::1,fd00::2,fd00::3', { listen: '[::]:8046' }],
    ['127.0.0.1:1,127.0.0.1:2,127.0.0.1:3', { listen: '127.0.0.1:1' }],
  ])('derives the options from --seed %s', async (words, expected) => {
    await init('prod', '--backup', 'none', '--seed', ...words.split(' '));
    const options = await readOptions('--config', 'prod.yaml');
    expect(options).toMatchObject(expected);
    expect(options).not.toHaveProperty('backup');
  });

  it.each([
    ['prod --backup none', 'needs the first servers'],
    ['prod --backup none --seed a,b', 'has 2 of the 3 servers'],
    ['prod --backup none --seed a,b,A:8046', 'lists a:8046 twice'],
    ['prod --backup none --seed fd00::1,fd00:0::1,a', 'lists [fd00::1]:8046 twice'],
    ['prod --backup none --seed a,b,', 'invalid seed ""'],
    ['prod --backup none --seed a,b,0::0', 'invalid seed "0::0"'],
    ['prod --backup none --seed a,b,http://u:hidden@c', 'invalid seed'],
    ['prod --backup none --seed a,b,localhost', 'cannot reach the seed localhost:8046'],
    [`prod --backup none --seed ${[...'abcdefghijklmnop']}`, 'the maximum is 15'],
    ['prod --backup none --seed a --seed-count 2', 'from 3 to 15'],
    ['prod --backup none --seed 10.0.0.1,10.0.0.2 --seed-count 3', 'needs a DNS name'],
    ['../prod --backup none --seed a,b,c', 'invalid cluster name'],
    ['prod --seed a,b,c', 'pass --backup none'],
    ['prod --seed a,b,c --backup none --defer-backup', 'needs a backup store'],
    ['prod --seed a,b,c --defer-backup --backup s3://key:hidden@bucket/a', 'from the environment'],
    ['prod --seed a,b,c --defer-backup --backup s3://bucket/a?key=hidden', 'from the environment'],
    ['prod --seed a,b,c --defer-backup --backup s3:/key:hidden@bucket', 'from the environment'],
    ['prod --seed a,b,c --defer-backup --backup /a\nsecret:', 'control character'],
  ])('rejects %j', async (line, reason) => {
    const { status, errors } = await init(...line.split(' '));
    expect(errors).toContain(reason);
    expect(errors).not.toContain('hidden');
    expect([status === 0, readdirSync('.')]).toEqual([false, []]);
  });
});

describe('mistakes', () => {
  it.each([
    ['--seed 10.0.0.1,10.0.0.2,010.0.0.3 --backup none', 'invalid seed "010.0.0.3"'],
    ['--seed 10.0.0.1,10.0.0.2,10.0.3 --backup none', 'invalid seed "10.0.3"'],
    [`${seeds.join(' ')} --backup bucket/prod --defer-backup`, 'or an absolute path'],
    [`${seeds.join(' ')} --backup s3://`, 'Error: Invalid S3 URL'],
    [`${seeds.join(' ')} --backup .`, 'would contain its own key'],
    [`${seeds.join(' ')} --backup ..`, 'would contain its own key'],
  ])('init refuses %s', async (line, reason) => {
    expect((await init('prod', ...line.split(' '))).errors).toContain(reason);
    expect(readdirSync('.')).toEqual([]);
  });

  it('a deferred store that was initialised without the key can be initialised again', async () => {
    await init('prod', ...seeds, '--backup', store, '--defer-backup');
    await run(['backup', 'init', store]);
    const retry = () => run(['backup', 'init', store], readVariables('prod.env'));
    expect((await retry()).errors).toContain('delete "doozer-backup" from it');
    rmSync(join(store, 'doozer-backup'));
    expect((await retry()).output).toContain('encrypted with key');
  });

  it('doozerd rejects an option that is indented below the authority', async () => {
    await init('prod', ...seeds, '--backup', 'none');
    writeFileSync('prod.yaml', '  web: false\n', { flag: 'a' });
    const terminal = new FakeTerminal('', {});
    expect(await doozerd(['--config', 'prod.yaml'], terminal, async () => {})).toBe(2);
    expect(terminal.errors).toContain('"web" is indented');
  });

  it('prints a data directory for each node that shares a machine', async () => {
    const { output } = await init(
      'prod',
      '--seed',
      '127.0.0.1:1,127.0.0.1:2,127.0.0.1:3',
      '--backup',
      'none',
    );
    expect(output).toContain('--listen 127.0.0.1:2 --data-dir ./prod.doozer/127.0.0.1-2\n');
  });

  it('doozerd finds its data from another working directory', async () => {
    await init('prod', ...seeds, '--backup', 'none');
    process.chdir('..');
    const { dataDirectory } = await readOptions('--config', 'work/prod.yaml');
    expect(dataDirectory).toBe(join(directory, 'work/prod.doozer'));
  });

  it('doozerd warns if other users can read the file', async () => {
    await init('prod', ...seeds, '--backup', 'none');
    chmodSync('prod.yaml', 0o644);
    const terminal = new FakeTerminal('', {});
    await doozerd(['--config', 'prod.yaml'], terminal, async () => {});
    expect(terminal.errors).toContain('run: chmod 600 prod.yaml');
  });
});

it("a replica starts from the members' file, and reads from their seeds", async () => {
  await init('prod', ...seeds, '--backup', '../store');
  expect(await readOptions('--config', 'prod.yaml', '--replica')).toMatchObject({
    attach: ['10.0.0.1:8046', '10.0.0.2:8046', '10.0.0.3:8046'],
    isReplica: true,
  });
});
