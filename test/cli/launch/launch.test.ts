import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { createQuickProgram } from '../../../src/cli/doozer/program.ts';
import { quickCommands } from '../../../src/cli/launch/launch.ts';
import { top } from '../../../tools/lib/files.mjs';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { serve } from '../../client/fake-server.ts';
import { eventually } from '../../support/until.ts';
import { startProgram } from '../program.ts';

function setUp() {
  const scratch = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'launch-')));
  onTestFinished(() => fs.rmSync(scratch, { recursive: true }));
  const directory = join(scratch, 'cache');
  const env = { ...process.env, DOOZER_CODE_CACHE: directory };
  const node = (args: string[], more = {}) =>
    promisify(execFile)(process.execPath, args, { env: { ...env, ...more } });
  /** Identifies the stored files, and changes whenever one is written. */
  const listWrites = () =>
    fs.readdirSync(directory).map((name) => {
      const { ino, mtimeMs } = fs.statSync(join(directory, name));
      return `${name} ${ino} ${mtimeMs}`;
    });
  /** Runs the launcher on a bundle whose `run` has the given body. */
  const launch = (body: string, words: string[] = [], more = {}) => {
    const launcher = join(scratch, 'launch.cjs');
    fs.copyFileSync(join(top, 'dist', 'lib', 'launch.cjs'), launcher);
    for (const name of ['doozer', 'doozer-quick'])
      fs.writeFileSync(
        join(scratch, `${name}-program.cjs`),
        `module.exports = { nameCommand: ([name]) => name,\nrun: async (_, onStarted) => { ${body} } };`,
      );
    const script = `require(process.argv[1]).launch('doozer', process.argv.slice(2))`;
    return node(['-e', script, launcher, ...words], more);
  };
  return { scratch, directory, env, node, listWrites, launch };
}

const doozer = join(top, 'bin', 'doozer.js');

test('writes the cache once for each command', async () => {
  const { launch, listWrites } = setUp();
  await launch('', ['get']);
  const first = listWrites();
  await launch('', ['put']);
  const second = listWrites();
  expect(second).toHaveLength(1);
  expect(second).not.toEqual(first);
  await launch('', ['get']);
  expect(listWrites()).toEqual(second);
});

test('the programs and the library refuse a Node that is older than package.json allows', async () => {
  const { node, scratch } = setUp();
  const { engines } = JSON.parse(fs.readFileSync(join(top, 'package.json'), 'utf8'));
  const major = Number(/\d+/.exec(engines.node));
  const pretend = join(scratch, 'pretend.cjs');
  fs.writeFileSync(
    pretend,
    `Object.defineProperty(process.versions, 'node', { value: '${major - 1}.9.0' });`,
  );
  const callLibrary = (file, call) => [
    '-e',
    `require(${JSON.stringify(join(top, 'dist', 'lib', file))}).${call}`,
  ];
  for (const words of [
    [doozer, '-v'],
    [join(top, 'bin', 'doozerd.js'), '-v'],
    callLibrary('doozer.js', "connect('127.0.0.1:1')"),
    callLibrary('node.js', 'startCluster()'),
  ]) {
    await expect(node(['-r', pretend, ...words])).rejects.toMatchObject({
      code: words[0] === '-e' ? 1 : 2,
      stderr: expect.stringContaining(
        `needs Node ${major} or later, but this is Node ${major - 1}.9.0`,
      ),
    });
  }
});

test('the launcher knows the commands of the small bundle', () => {
  const { commands } = createQuickProgram(() => async () => {});
  expect(quickCommands).toEqual(commands.map((command) => command.name()));
});

test.each([
  ['get /a', 'doozer-quick'],
  ['--json -a h --address=i lock a -- ls', 'doozer-quick'],
  ['-a get status', 'doozer'],
  ['-m put undo', 'doozer'],
  ['config get /a', 'doozer'],
])('runs "%s" in the bundle %s', async (line, name) => {
  const { stdout } = await setUp().launch('console.log(__filename)', line.split(' '));
  expect(stdout).toContain(`/${name}-program.cjs`);
});

test('runs the new code after a change that keeps the length of the bundle', async () => {
  const { launch } = setUp();
  expect((await launch('console.log("old")')).stdout).toBe('old\n');
  expect((await launch('console.log("new")')).stdout).toBe('new\n');
});

test('the cache stays valid if a program changes V8 flags after it has started', async () => {
  const { launch, listWrites } = setUp();
  const body = `onStarted(); require('v8').setFlagsFromString('--no-flush-bytecode');`;
  await launch(body);
  const first = listWrites();
  await launch(body);
  expect(listWrites()).toEqual(first);
});

test('other V8 flags get their own file, and "off" writes none', async () => {
  const { directory, launch, listWrites } = setUp();
  await launch('', [], { DOOZER_CODE_CACHE: 'off', XDG_CACHE_HOME: directory });
  expect(fs.existsSync(directory)).toBe(false);
  await launch('');
  await launch('', [], { NODE_OPTIONS: '--max-semi-space-size=16' });
  expect(listWrites()).toHaveLength(2);
});

test.runIf(process.platform === 'linux')('exits if the cache cannot be created', async () => {
  const env = { DOOZER_CODE_CACHE: '/proc/doozer' };
  expect(await setUp().launch('console.log("ran")', [], env)).toEqual({
    stdout: 'ran\n',
    stderr: '',
  });
});

test('a stack trace has the file and line, with and without cached code', async () => {
  const { scratch, launch } = setUp();
  for (const _ of ['compiled', 'cached']) {
    await expect(launch('throw new Error("bug")')).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`run (${scratch}/doozer-program.cjs:2:38)`),
    });
  }
});

test('a program that never finishes does not exit with status 0', async () => {
  await expect(setUp().launch('await new Promise(() => {})')).rejects.toMatchObject({ code: 13 });
});

test('concurrent first starts of doozer all succeed and leave one file @slow', async () => {
  const { node, listWrites } = setUp();
  const results = await Promise.all([1, 2, 3].map(() => node([doozer, '-v'])));
  for (const { stdout, stderr } of results) expect(stdout + stderr).toMatch(/^doozer [\d.]+\n$/);
  expect(listWrites()).toHaveLength(1);
});

test('doozer get loads neither TLS nor any package @slow', async () => {
  const { scratch, node } = setUp();
  const { address } = await serve(new FakeCluster());
  const probe = join(scratch, 'probe.cjs');
  const report = '[...process.moduleLoadList, ...Object.keys(require.cache)].join("\\n")';
  fs.writeFileSync(probe, `process.on('exit', () => fs.writeSync(2, ${report}));`);
  fs.appendFileSync(probe, `const fs = require('fs');`);
  const { stderr } = await node(['-r', probe, doozer, '-a', `doozer:?ca=${address}`, 'get', '/a']);
  expect(stderr).toMatch(/^NativeModule http$/m);
  expect(stderr).not.toMatch(/^NativeModule (tls|https|child_process)$|node_modules/m);
});

test('a short command evaluates no other command, no logger, no metrics and no agent @slow', async () => {
  const { scratch, node } = setUp();
  const { address } = await serve(new FakeCluster());
  /** esbuild names the function that evaluates a module after its file, and V8 counts its calls. */
  const listEvaluated = async (...words: string[]): Promise<string[]> => {
    const coverage = fs.mkdtempSync(join(scratch, 'coverage-'));
    const env = { NODE_V8_COVERAGE: coverage, DOOZER_CODE_CACHE: 'off' };
    await node([doozer, '-a', address, ...words], env);
    const report = fs.readFileSync(join(coverage, fs.readdirSync(coverage)[0]), 'utf8');
    const { functions } = JSON.parse(report).result.find(({ url }) => url.endsWith('-program.cjs'));
    return functions
      .flatMap(({ functionName, ranges }) => (ranges[0].count > 0 ? [functionName] : []))
      .filter((name) =>
        /\/(?:cli\/doozer\/(?:read|export|put|status)|agent|server|pino|prom-client)\/(?!declare)/.test(
          name,
        ),
      )
      .map((name) => name.replace(/.*src\/|\.[jt]s$/g, ''));
  };
  expect(await listEvaluated('get', '/a')).toEqual(['cli/doozer/read/read']);
  const ofExport = await listEvaluated('export', '/');
  expect(ofExport.filter((name) => !name.includes('cli/doozer/export/'))).toEqual([]);
});

test('a node saves its code when it has started', async () => {
  const { directory, env } = setUp();
  startProgram(['doozerd', '-l', '127.0.0.1:0', '-w', 'false', '--data-dir', 'none'], { env });
  await eventually(() => {
    const [name] = fs.readdirSync(directory);
    expect(fs.readFileSync(join(directory, name)).includes('"node started"')).toBe(true);
  });
});
