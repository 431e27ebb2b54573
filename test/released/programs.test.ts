// Programs written for a release keep working: they compile, and its library works across releases.
// The commands are compared in scripts/.

import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { releases } from '../../firedrills/support/released.ts';
import { Admin } from '../../src/client/admin.ts';
import { Client } from '../../src/client/client.ts';
import { Namespace } from '../../src/client/namespace.ts';
import { isNightly, isQuick } from '../support/scale.ts';
import { latest, pickReleases } from './selection.ts';
import { Sandbox, top } from './support.ts';

const success = { code: 0, out: '', err: '' };
const toVersion = ({ version }) => version;
const versions = releases.map(toVersion);
const running = (isQuick ? [latest] : pickReleases(releases[0], latest)).map(toVersion);
const sandbox = new Sandbox();

function listSources(version) {
  const { commit } = releases.find((release) => release.version === version);
  return readdirSync(join(top, 'test/released', commit)).filter((name) => name.endsWith('.ts'));
}
const listCopies = (project, version) =>
  listSources(version).map((name) => `${project}/${version}-${name}`);

beforeAll(() => {
  for (const project of [...running, 'current']) {
    sandbox.install(project);
    writeFileSync(sandbox.path(project, 'package.json'), '{ "type": "module" }');
  }
  for (const { commit, version } of releases) {
    const directory = join(top, 'test/released', commit);
    const { code } = transformSync(readFileSync(join(directory, 'program.ts'), 'utf8'), {
      loader: 'ts',
      target: 'es2022',
    });
    for (const project of running.includes(version) ? [version, 'current'] : ['current']) {
      for (const name of listSources(version))
        copyFileSync(join(directory, name), sandbox.path(project, `${version}-${name}`));
      writeFileSync(sandbox.path(project, `${version}.mjs`), code);
    }
  }
});
afterAll(() => sandbox.remove());

describe('the sample programs compile', () => {
  const compile = (compiler, files, ...flags) =>
    sandbox.node([
      join(top, 'node_modules', compiler, 'bin/tsc'),
      ...'--noEmit --declaration --strict --skipLibCheck --module nodenext --target es2023'.split(
        ' ',
      ),
      ...['--lib', 'es2023', '--types', 'node', '--typeRoots', join(top, 'node_modules/@types')],
      ...flags,
      ...files,
    ]);
  const strictest = ['--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess'];
  const programs = versions.flatMap((version) => listCopies('current', version));

  // Only a new sample can fail this.
  it.each(isQuick ? [] : running.filter((version) => isNightly || version === latest.version))(
    'against the types of their own release: %s',
    async (version) => {
      const files = listCopies(version, version);
      expect(await compile('typescript-7', files, ...strictest)).toEqual(success);
    },
  );

  const compilers = isQuick ? ['typescript-7'] : ['typescript', 'typescript-7'];
  it.each(compilers)('against the current types: %s', async (compiler) => {
    expect(await compile(compiler, programs, ...strictest)).toEqual(success);
  });

  it('against the current types with only --strict @slow', async () => {
    expect(await compile('typescript-7', programs)).toEqual(success);
  });

  // A declaration can name only the types that the package exports.
  it('and so does a program that exports every method', async () => {
    const lines = Object.entries({ Admin, Client, Namespace }).flatMap(([type, { prototype }]) => [
      `declare const a${type}: import('doozer').${type};`,
      ...Object.getOwnPropertyNames(prototype).map(
        (name) => `export const ${name}Of${type} = a${type}.${name};`,
      ),
    ]);
    writeFileSync(sandbox.path('current/methods.ts'), lines.join('\n'));
    expect(await compile('typescript-7', ['current/methods.ts'])).toEqual(success);
  });
});

describe.each(
  running.flatMap((version) => [
    { version, client: version, node: 'current' },
    { version, client: 'current', node: version },
  ]),
)('client $client, node $node', ({ version, client, node }) => {
  let address;

  beforeAll(async () => {
    address = `127.0.0.1:${(await freePorts(1))[0]}`;
    sandbox.start(node, `doozerd -l ${address} -w false -data none`);
    await sandbox.client(address);
  });
  afterAll(() => sandbox.stop());

  it(`runs the sample program of ${version}`, async () => {
    expect(await sandbox.node([`${client}/${version}.mjs`, address])).toEqual(success);
  });

  if (node === '0.1.0') {
    it('reports that the node is too old to list its connections', async () => {
      const { code, err, out } = await sandbox.run(client, `doozer -a ${address} clients`);
      expect(err).toBe(`doozer: skipping ${address}: its release is too old for this command\n`);
      expect([code, out]).toEqual([2, expect.stringMatching(/^ADDRESS .*\n$/)]);
    });
  }
});
