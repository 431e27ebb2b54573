// A program and a script that follow the guides of the latest release keep working. So do that
// release's library and commands with the nodes of this build, and the reverse.

import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../firedrills/support/processes.ts';
import { latestRelease } from '../../firedrills/support/released.ts';
import { Admin } from '../../src/client/admin.ts';
import { Client } from '../../src/client/client.ts';
import { Namespace } from '../../src/client/namespace.ts';
import { hasPrograms } from '../support/programs.ts';
import { isNightly, pickShare } from '../support/scale.ts';
import { Sandbox, top } from './support.ts';

const frozen = (name) => join(top, 'test/released', latestRelease.commit, name);
const success = { code: 0, out: '', err: '' };

/** Returns a sandbox whose directory `version` is a project with that package and the program. */
function createProject(version) {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  sandbox.install(version);
  symlinkSync(join(top, 'node_modules/zod'), sandbox.path(version, 'node_modules/zod'));
  writeFileSync(sandbox.path(version, 'package.json'), '{ "type": "module" }');
  copyFileSync(frozen('program.ts'), sandbox.path(version, 'program.ts'));
  return sandbox;
}

const compile = (sandbox, compiler, file, ...flags) =>
  sandbox.node([
    join(top, 'node_modules', compiler, 'bin/tsc'),
    ...['--noEmit', '--declaration', '--strict', '--skipLibCheck'],
    ...['--module', 'nodenext', '--target', 'es2023', '--lib', 'es2023'],
    ...['--types', 'node', '--typeRoots', join(top, 'node_modules/@types')],
    ...flags,
    file,
  ]);

describe('the types', () => {
  const strictest = ['--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess'];

  it.each([
    ['with the strictest options', 'typescript-7', strictest],
    ['with the previous compiler @slow', 'typescript', []],
  ])('accept the program %s', async (_, compiler, flags) => {
    const sandbox = createProject('current');
    expect(await compile(sandbox, compiler, 'current/program.ts', ...flags)).toEqual(success);
  });

  // A declaration can name only the types that the package exports.
  it('accept a program that exports every method', async () => {
    const sandbox = createProject('current');
    const lines = Object.entries({ Admin, Client, Namespace }).flatMap(([type, { prototype }]) => [
      `declare const a${type}: import('doozer').${type};`,
      ...Object.getOwnPropertyNames(prototype).map(
        (name) => `export const ${name}Of${type} = a${type}.${name};`,
      ),
    ]);
    writeFileSync(sandbox.path('current/methods.ts'), lines.join('\n'));
    expect(await compile(sandbox, 'typescript-7', 'current/methods.ts')).toEqual(success);
  });
});

/** Starts a node, and returns the variables that the program and the script read. */
async function startNode(sandbox, version) {
  const [address, embedded] = await freeAddresses(2);
  const secret = 'the-secret-of-the-operator';
  sandbox.start(version, `doozerd -l ${address} -w false --data-dir node`, {
    DOOZERD_SECRET: secret,
  });
  await sandbox.client(address, secret);
  const uri = `doozer:?ca=${address}&sk=${secret}`;
  return { DOOZER_URI: uri, ADDRESS: address, SECRET: secret, EMBEDDED: embedded };
}

const pairs = [
  { client: 'current', node: 'current', mark: '' },
  { client: 'released', node: 'current', mark: ' @slow' },
  { client: 'current', node: 'released', mark: ' @slow' },
  // Only a wrong program or script can fail this one.
  ...(isNightly ? [{ client: 'released', node: 'released', mark: '' }] : []),
];

const scriptPairs = [pairs[0], ...pickShare(pairs.slice(1), 2)];

for (const pair of pairs) {
  const { client, mark, node } = pair;
  describe(`the ${client} package with a ${node} node`, () => {
    it(`runs the program${mark}`, async () => {
      const sandbox = createProject(client);
      const source = readFileSync(frozen('program.ts'), 'utf8');
      const { code } = transformSync(source, { loader: 'ts', target: 'es2022' });
      writeFileSync(sandbox.path(client, 'program.js'), code);
      sandbox.env = await startNode(sandbox, node);
      expect(await sandbox.node([`${client}/program.js`])).toEqual(success);
    });

    if (!scriptPairs.includes(pair)) return;
    it.runIf(hasPrograms('curl'))('runs the script @slow', async () => {
      const sandbox = createProject(client);
      mkdirSync(sandbox.path('bin'));
      symlinkSync(join(sandbox.install(client), 'bin/doozer.js'), sandbox.path('bin/doozer'));
      symlinkSync(process.execPath, sandbox.path('bin/node'));
      const env = {
        ...process.env,
        ...(await startNode(sandbox, node)),
        PATH: sandbox.path('bin') + delimiter + process.env.PATH,
      };
      await promisify(execFile)('sh', [frozen('script.sh')], { cwd: sandbox.folder, env });
    });
  });
}
