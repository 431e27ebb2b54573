// @slow
// Accidents with the commands that delete or overwrite many files.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ClusterError, formatShellCommand, limits } from '../../../src/base/index.ts';
import { readPastFiles } from '../../../src/cli/doozer/history/history-at.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { canRun } from '../../support/programs.ts';
import { pickColumns, pickShare } from '../../support/scale.ts';
import { launcher, startProgram } from '../program.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { address, client, fill, read, run, terminal } = useRealNode();
const failure = (text: string) => ({ status: 2, errors: expect.stringContaining(text) });
const defineDoozer = `doozer() { ${formatShellCommand([process.execPath, launcher])} doozer "$@"; }`;

/** Ignores the node's own writes, which also advance the revision. */
async function hasChangedSince(revision: number): Promise<boolean> {
  const to = await client().revision();
  if (to === revision) return false;
  for await (const { kind, path } of client().watch('/**', { from: revision + 1, to }))
    if (kind !== 'nop' && !path.startsWith('/ctl/')) return true;
  return false;
}

/** Runs the undo command among the messages in a real shell. */
async function undo(errors: string): Promise<void> {
  const command = /^doozer: to undo this, run: (.*)$/m.exec(errors)?.[1];
  expect(command, errors).toBeDefined();
  const env = { ...process.env, DOOZER_URI: address() };
  await promisify(execFile)('sh', ['-c', `${defineDoozer}; ${command} --yes`], { env });
}

describe('an empty variable in a path', () => {
  it.each([
    'rm -r $',
    'rm -r /empty/a $',
    'del --recursive $',
    'import $ --prune',
    'kv import -prefix $ --prune',
  ])('makes "%s" change nothing', async (line) => {
    await fill('/empty', { 'a/x': '1', 'b/x': '2' });
    const revision = await client().revision();
    for (const path of ['', '/', '//', '/empty//', '/empty//x'])
      expect(await run(line.replace('$', path), '{}'), path).toMatchObject({ status: 2 });
    expect(await hasChangedSince(revision)).toBe(false);
  });

  it.each([
    'rm -rf /empty//',
    'del --recursive /empty/',
    'del --prefix ',
    'del --prefix /',
    'del --prefix --yes /empty//',
    'kv delete -recurse ',
    'kv delete -recurse /',
    'kv delete -recurse empty//',
    'kv import --prune',
    'cp -r  /empty',
    'cp -r / /empty',
    'cp -r /empty/a ',
    'mv /empty/a ',
  ])('makes "%s" change nothing', async (line) => {
    await fill('/empty', { 'a/x': '1', 'b/x': '2' });
    const revision = await client().revision();
    expect(await run(line, '{}')).toMatchObject({ status: 2 });
    expect(await hasChangedSince(revision)).toBe(false);
  });

  it.each([
    'rm -r --yes /meant/',
    'del --recursive --yes /meant/',
    'del --prefix /meant/ --yes',
    'import /meant --prune --allow failed-input',
    'import /meant/ --prune --yes --allow failed-input',
    'import / --prune --yes --allow failed-input',
    'rm -r --yes /',
  ])('does not prevent the deliberate "%s"', async (line) => {
    await fill('/meant', { a: '1' });
    expect(await run(line, '{}')).toMatchObject({ status: 0 });
    expect(await read('/meant')).toEqual({});
  });
});

describe('a failed command in place of the input', () => {
  const files = { a: 'é\nz', 'b/c': "it's $1", 'b/d': Uint8Array.of(0), e: '1' };

  it.each(pickColumns(['json', 'yaml', 'consul'], 0))(
    'fails for a %s export that is cut at any byte',
    async (format) => {
      const directory = `/cut-${format}`;
      await fill(directory, files);
      const whole = Buffer.from((await run(`export ${directory} --format ${format}`)).output);
      const line = format === 'consul' ? 'kv import' : `import ${directory} --prune`;
      const revision = await client().revision();
      // Only the last line feed may be missing, as it is after "$(doozer export ...)".
      for (let length = 0; length < whole.length - 1; length++)
        expect(await run(line, whole.subarray(0, length)), `${length}`).toMatchObject({
          status: 2,
        });
      expect((await run(line, whole.subarray(0, -1))).errors).toContain('0 deleted, 4 unchanged');
      expect(await hasChangedSince(revision)).toBe(false);
    },
  );

  it('fails for a large .env export that is cut near a line feed or within a marker', async () => {
    await fill('/cut-env', { ...files, large: 'x'.repeat(40_000) });
    const whole = Buffer.from((await run('export /cut-env --format env --allow base64')).output);
    const revision = await client().revision();
    for (let length = 0; length < whole.length - 1; length++) {
      if (length > 250 && length < whole.length - 200) continue;
      const { status } = await run('import /cut-env --prune', whole.subarray(0, length));
      expect(status, `${length}`).toBe(2);
    }
    expect((await run('import /cut-env --prune', whole)).errors).toContain(
      '0 deleted, 5 unchanged',
    );
    expect(await hasChangedSince(revision)).toBe(false);
  });

  it('gets no input from a small .env export that fails', async () => {
    await fill('/small', { a: '1', 'b:c': '2' });
    expect(await run('export /small --format env')).toMatchObject({ status: 2, output: '' });
    expect(await run('import /small --prune', '')).toMatchObject({ status: 2 });
  });

  it('fails for an export that stopped at a name, also if another export follows', async () => {
    await fill('/stopped', { a: 'x'.repeat(70_000), 'b:c': '2' });
    await fill('/other', { z: '1' });
    const { output, status } = await run('export /stopped --format env');
    expect([status, output.length > 70_000]).toEqual([2, true]);
    for (const input of [output, output + (await run('export /other --format env')).output])
      expect(await run('import /stopped --prune', input)).toMatchObject(
        failure('incomplete export'),
      );
  });

  it.each([
    '[]',
    '{}',
    '{"tenants": {}}',
    '[{"key": "app/", "flags": 0, "value": ""}]',
    '404: Not Found',
    'Error: permission denied',
    '{"message": "Not Found", "status": "404"}',
    '{"header": {"revision": 5, "raft_term": 2}}',
    '{"header": {"revision": 5, "raft_term": 2}, "kvs": [{"key": "YQ=="}]}',
    '{"header": {"revision": 5, "raft_term": 2}, "kvs": [{"key": "YQ==", "value": "MQ=="}], "more": true}',
  ])('needs --allow failed-input to prune with %s', async (input) => {
    await run('rm -rf /failed');
    await fill('/failed', { a: '1', b: '2' });
    expect(await run('import /failed --prune --yes', input)).toMatchObject(
      failure('add --allow failed-input'),
    );
    expect(await read('/failed')).toEqual({ a: '1', b: '2' });
    await run('import /failed --prune --allow failed-input', input);
    expect(await read('/failed')).not.toHaveProperty('b');
  });

  it('accepts {} where it deletes nothing', async () => {
    await fill('/stays', { a: '1' });
    for (const line of ['import /stays', 'import /missing --prune'])
      expect((await run(line, '{}')).status).toBe(0);
    expect(await read('/stays')).toEqual({ a: '1' });
  });
});

describe('on a terminal', () => {
  async function answer(line: string, input: string, typed: string): Promise<string[]> {
    const questions: string[] = [];
    async function prompt(question: string) {
      questions.push(question);
      return typed;
    }
    await run(line, Object.assign(terminal(input), { prompt }));
    return questions;
  }

  it('asks before it prunes most of a directory, and about a trailing slash', async () => {
    await fill('/ask', { a: '1', b: '2', c: '3' });
    expect(await answer('import /ask --prune', 'a: 5', 'n')).toEqual([
      'Delete 2 of 3 files at /ask? [y/N] ',
    ]);
    expect(await read('/ask')).toEqual({ a: '1', b: '2', c: '3' });
    expect(await answer('import /ask --prune', 'a: 1\nb: 2', 'n')).toEqual([]);
    expect(await read('/ask')).toEqual({ a: '1', b: '2' });
    expect(await answer('rm -r /ask/', '', 'y')).toHaveLength(1);
    expect(await read('/ask')).toEqual({});
  });

  // The options of script(1) are those of util-linux.
  it.runIf(canRun('script', '-qec', 'true', '/dev/null'))(
    'also asks if the input is a pipe',
    async () => {
      await fill('/pipe', { a: '1', b: '2', c: '3' });
      const line = `${defineDoozer}; echo a: 1 | doozer import /pipe --prune`;
      const env = { ...process.env, DOOZER_URI: address(), SHELL: '/bin/sh' };
      const child = spawn('script', ['-qec', line, '/dev/null'], { env });
      onTestFinished(() => void child.kill('SIGKILL'));
      let screen = '';
      child.stdout.on('data', (chunk: Buffer) => {
        screen += chunk.toString();
        if (screen.endsWith('[y/N] ')) child.stdin.write('y\n');
      });
      expect(await once(child, 'close')).toEqual([0, null]);
      expect(screen).toContain('Delete 2 of 3 files at /pipe?');
      expect(await read('/pipe')).toEqual({ a: '1' });
    },
  );
});

describe('the undo command', () => {
  /** Runs `doozer` through a proxy, and kills it at its first request after a change to the tree. */
  async function killHalfway(line: string, input: string): Promise<string> {
    const revision = await client().revision();
    const { hostname, port } = new URL(`http://${address()}`);
    const proxy = createServer(async (socket) => {
      const node = createConnection(Number(port), hostname).on('error', () => socket.destroy());
      node.pipe(socket);
      try {
        for await (const chunk of socket) {
          if (await hasChangedSince(revision)) program.child.kill('SIGKILL');
          else node.write(chunk);
        }
      } catch {
        // The killed process resets its connection.
      }
      node.destroy();
    }).listen(0, hostname);
    onTestFinished(() => void proxy.close());
    await once(proxy, 'listening');
    const env = { DOOZER_URI: `${hostname}:${(proxy.address() as AddressInfo).port}` };
    const program = startProgram(['doozer', ...line.split(' ')], { env });
    program.input.end(input);
    expect(await program.exit).toMatchObject({ signal: 'SIGKILL' });
    return program.said.errors;
  }

  const [batch, step] = [limits.transactionOperationsMax, limits.deleteTreeStepFilesMax];
  const changed = Object.fromEntries(Object.keys(numbered(batch + 9)).map((name) => [name, 'new']));

  const commands = [
    ['rm -r /kill/a', step + 1, {}],
    ['del --recursive --yes /kill/a', step + 1, {}],
    ['del --prefix /kill/a', batch + 1, {}],
    ['kv delete -recurse --yes kill/a/', batch + 1, {}],
    ['import /kill/a --prune --allow failed-input', batch + 1, {}],
    ['import /kill/a --prune', batch + 1, { added: '', ...changed }],
    ['import /kill/a', batch + 1, changed],
    ['cp -rT /kill/b /kill/a', batch + 1, {}],
    ['mv -T /kill/b /kill/a', batch + 1, {}],
    ['mv /kill/a /kill/c', batch + 1, {}],
  ];

  it.each(pickShare(commands, 4))(
    'restores everything after "%s" is killed halfway (%#)',
    async (line, count, input) => {
      await run('rm -rf /kill');
      await run('import /kill', JSON.stringify({ a: numbered(count), b: changed }));
      const before = await read('/kill');
      const errors = await killHalfway(line, JSON.stringify(input));
      expect(await read('/kill')).not.toEqual(before);
      await undo(errors);
      expect(await read('/kill')).toEqual(before);
    },
  );

  it.each([
    ['one value', '{"x": {"a": "new"}}'],
    ['files that became directories', '{"x": {"a": {"b": 1}, "a-b": 2, "d": 3}}'],
  ])('restores %s', async (_, input) => {
    const before = { 'x/a': '', 'x/a-b': '2', 'x/d/e': '3', 'x/d-e': '4' };
    await fill('/undo', before);
    const line = input.includes('new') ? 'import /undo' : 'import /undo --prune';
    await undo((await run(line, input)).errors);
    expect(await read('/undo')).toEqual(before);
  });

  it('leaves other directories alone after an import into the root', async () => {
    await fill('', { 'one/a': '1', 'one/b': '2', top: '3', 'later/a': '4' });
    const { errors } = await run('import /', '{"one": {"a": 0, "b": 0}, "top": 0}');
    await fill('/later', { a: 'kept' });
    await undo(errors);
    expect((await run('cat /one/a /one/b /top /later/a')).output).toBe('123kept');
  });

  it('names the cluster that was given', async () => {
    await fill('/named', { a: '1' });
    const { errors } = await run(`rm -r /named -a ${address()}`);
    expect(errors).toContain(`doozer -a ${address()} undo /named --change `);
  });

  it('masks the secret in the address, because the command ends up in logs', async () => {
    const nodes = new TestNodes();
    onTestFinished(() => nodes.end());
    const node = await nodes.start('node', {
      dataDirectory: null,
      secrets: { rw: 'hush', ro: '' },
    });
    const uri = `doozer:?ca=${node.address}&sk=hush`;
    await run(`put /masked/a 1 -a ${uri}`);
    const { errors } = await run(`rm -r /masked -a ${uri}`);
    expect(errors).toContain('&sk=***');
    expect(errors).not.toContain('hush');
  });
});

it.each(['mv /from /to', 'mv --yes /from/ /to'])('moves a directory with "%s"', async (line) => {
  await run('rm -rf /to');
  await fill('/from', { a: '1' });
  expect(await run(line)).toMatchObject({
    status: 0,
    errors: expect.stringMatching(
      /^doozer: to undo this, run: doozer undo \/from \/to --change \S+\n$/,
    ),
  });
  expect([await read('/from'), await read('/to')]).toEqual([{}, { a: '1' }]);
});

it('copies values with a lease, but no lock or service instance', async () => {
  await fill('/jobs', { '0000000000000001': 'x' });
  await client().set('/jobs/token', 't', { lease: await client().grant(300_000) });
  const lock = await client().lock('/jobs/lock');
  expect(await run('cp -r /jobs /jobs2 --allow permanent-copy')).toMatchObject({
    status: 0,
    errors: expect.stringMatching(/omitted 1 file of locks.*\n.*copied 1 file with a lease/),
  });
  expect(await read('/jobs2')).toEqual({ '0000000000000001': 'x', token: 't' });
  expect((await client().get('/jobs2/token')).lease).toBe(0);
  for (const name of ['a', 'a.weight']) await run(`put /service/web/${name} 5 --ttl 1h`);
  await run('cp -r /service/web /service/copy --allow permanent-copy');
  expect(await read('/service/copy')).toEqual({ 'a.weight': '5' });
  expect((await run(`cp ${lock.path} /jobs2/one --allow permanent-copy`)).errors).toContain(
    'will not expire',
  );
  await lock.release();
});

it('reads past files although the history drops older changes meanwhile', async () => {
  await fill('/past', { a: 'old' });
  const revision = await client().revision();
  await fill('/past', { a: 'new' });
  /** Returns a client whose history starts at `oldest` as soon as it is read. */
  const compactedAt = (oldest: number) => ({
    walk: (glob) => client().walk(glob),
    revision: () => client().revision(),
    admin: client().admin,
    wait: async () => {},
    watch: (glob, options) => {
      if (options.from >= oldest) return client().watch(glob, options);
      throw Object.assign(new ClusterError('ERR_COMPACTED', 'compacted'), {
        oldestRevision: oldest,
      });
    },
  });
  const point = { kind: 'revision', revision } as const;
  const { files } = await readPastFiles(compactedAt(revision + 1), '/past/*', point);
  expect(files.map(([path, { body }]) => `${path} ${Buffer.from(body)}`)).toEqual(['/past/a old']);
  await expect(readPastFiles(compactedAt(revision + 2), '/past/*', point)).rejects.toThrow(
    'compacted',
  );
});
