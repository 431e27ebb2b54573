// Programs written for a release keep working: they compile, and its library and commands work across releases.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { releases } from '../../firedrills/support/released.ts';
import { Sandbox, top } from './support.ts';

const success = { code: 0, out: '', err: '' };
const versions = releases.map(({ version }) => version);
const sandbox = new Sandbox();

beforeAll(() => {
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  for (const project of [...versions, 'current']) {
    sandbox.install(project);
    writeFileSync(sandbox.path(project, 'package.json'), '{ "type": "module" }');
  }
  for (const { commit, version } of releases) {
    const source = join(top, 'test/released', commit, 'program.ts');
    const { outputText } = ts.transpileModule(readFileSync(source, 'utf8'), { compilerOptions });
    for (const project of [version, 'current']) {
      copyFileSync(source, sandbox.path(project, `${version}.ts`));
      writeFileSync(sandbox.path(project, `${version}.mjs`), outputText);
    }
  }
});
afterAll(() => sandbox.remove());

describe('the sample programs compile', () => {
  const compile = (compiler, files, ...flags) =>
    sandbox.node([
      join(top, 'node_modules', compiler, 'bin/tsc'),
      ...'--noEmit --strict --skipLibCheck --module nodenext --target es2023'.split(' '),
      ...['--lib', 'es2023', '--types', 'node', '--typeRoots', join(top, 'node_modules/@types')],
      ...flags,
      ...files,
    ]);
  const strictest = ['--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess'];
  const programs = versions.map((version) => `current/${version}.ts`);

  it.each(versions)('against the types of their own release: %s', async (version) => {
    const files = [`${version}/${version}.ts`];
    expect(await compile('typescript-7', files, ...strictest)).toEqual(success);
  });

  it.each(['typescript', 'typescript-7'])('against the current types: %s', async (compiler) => {
    expect(await compile(compiler, programs, ...strictest)).toEqual(success);
  });

  it('against the current types with only --strict', async () => {
    expect(await compile('typescript-7', programs)).toEqual(success);
  });
});

/** The arguments, the exit status, the output with N for each number, and the input. */
const commonCommands = [
  ['add /a/b', 0, 'N\n', 'one'],
  ['add /a/b', 1, 'Error: REV_MISMATCH\n', 'two'],
  ['txn', 0, 'set /a/c N\ncount /a/n N N\n', 'exists /a/b\nthen\nset /a/c "four"\ncount /a/n 1\n'],
  ['find /a', 0, '/a\n/a/b\n/a/c\n/a/n\n'],
];
const event = '"path":"/a/b","revision":N,"event":"set","body":"one"';
const file = '"path":"/a/c","revision":N,"created":N,"lease":N,"body":"four"';
const writer = '"by":{"name":"","address":"N.N.N.N","time":"N-N-NTN:N:NZ"}';
const commandsOf010 = [
  ['-json -r 1 wait /a/b', 0, `{${event}}\n`],
  ['-json get /a/c', 0, `{${file}}\n`],
];
const commandsOf020 = [
  ['-json -r 1 wait /a/b', 0, `{${event},${writer}}\n`],
  ['-json get /a/c', 0, `{${file},${writer}}\n`],
  ['keys -form short -n 2 invoices', 0, 'N\nN\n'],
  ['add /service/api/a', 0, 'N\n', '{"address":"127.0.0.1:15160","static":true,"tags":["blue"]}'],
  ['route -tag blue shop.example/api api', 0, 'shop.example/api  api (blue)\n'],
  ['services -weight 10 api a', 0, 'api a has weight N\n'],
  ['-json route', 0, '{"host":"shop.example","path":"/api","service":"api","tag":"blue"}\n'],
  ['get /service/api/a.weight', 0, 'N'],
  ['del -recursive -yes /a', 0, ''],
  ['-json del -recursive -yes /route', 0, '{"path":"/route","deleted":N,"changed":[]}\n'],
];
const listed = `{"path":"/v/b","kind":"file","revision":N,"size":N,"created":N,"lease":N,${writer}}`;
const commandsOf030 = [
  ['put /v/a one', 0, 'N\n'],
  ['mv /v/a /v/b', 0, ''],
  ['cat /v/b', 0, 'one'],
  ['ls /v --json', 0, `${listed}\n`],
  ['import /v/in --format json', 0, 'added /v/in/x/y\n', '{"x":{"y":"z"}}'],
  ['export /v --format env', 0, 'b=one\nin__x__y=z\n'],
  ['lock --try job -- echo held', 0, 'held\n'],
  ['--json lease grant 60', 0, '{"lease":N,"lengthMs":N}\n'],
  ['route --strip --sticky *.example/api api', 0, '*.example/api  api --sticky --strip\n'],
  ['rm -rf /v', 0, ''],
  ['cat /v/b', 1, 'doozer: /v/b: no such file or directory\n'],
];
const commands = {
  '0.1.0': [...commonCommands, ...commandsOf010],
  '0.2.0': [...commonCommands, ...commandsOf020],
  '0.3.0': commandsOf030,
  '0.4.0': commandsOf030,
};

/** Fields of `doozer -json status` that scripts may read. */
const statusFields =
  'cluster verdict why leader term commitIndex revision changePending emptySlots';
const memberFields =
  'node address part slot state reason version lag silentMs diskFreeBytes dataBytes uptimeMs logLevel alarms';
const statusFieldsOf030 =
  'writes sinceCommitMs failureTolerance problems upgradeWaits replicas memory oldSecrets';
const memberFieldsOf030 = 'behindMs syncMs clockAheadMs';

describe.each(
  versions.flatMap((version) => [
    { version, client: version, node: 'current' },
    { version, client: 'current', node: version },
  ]),
)('client $client, node $node', ({ version, client, node }) => {
  let address;
  const doozer = (line, input) =>
    sandbox.run(client, `doozer -a doozer:?ca=${address} ${line}`, input);

  beforeAll(async () => {
    address = `127.0.0.1:${(await freePorts(1))[0]}`;
    sandbox.start(node, `doozerd -l ${address} -w false -data none`);
    await sandbox.client(address);
  });
  afterAll(() => sandbox.stop());

  it(`runs the sample program of ${version}`, async () => {
    expect(await sandbox.node([`${client}/${version}.mjs`, address])).toEqual(success);
  });

  it(`prints what the commands of ${version} printed`, async () => {
    for (const [line, status, expected, input] of commands[version]) {
      const { code, err, out } = await doozer(line, input);
      // Human-readable notes on standard error may be reworded.
      expect([line, code, (code === 0 ? out : err).replace(/\d+/g, 'N')]).toEqual([
        line,
        status,
        expected,
      ]);
    }
    const { members, ...cluster } = JSON.parse((await doozer('-json status')).out);
    const expectFields = (object, fields) =>
      expect(Object.keys(object)).toEqual(expect.arrayContaining(fields.split(' ')));
    expectFields(cluster, statusFields);
    expectFields(members[0], memberFields);
    if (version === '0.3.0') {
      expectFields(cluster, statusFieldsOf030);
      expectFields(members[0], memberFieldsOf030);
    }
  });

  if (node === '0.1.0') {
    it('reports that the node is too old to list its connections', async () => {
      const { code, err, out } = await doozer('clients');
      expect(err).toBe(`doozer: skipping ${address}: its release is too old for this command\n`);
      expect([code, out]).toEqual([2, expect.stringMatching(/^ADDRESS .*\n$/)]);
    });
  }
});
