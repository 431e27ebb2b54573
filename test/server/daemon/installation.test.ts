import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFiles } from '../../../tools/build/bundle-packages.mjs';
import { top } from '../../../tools/lib/files.mjs';
import { pickColumns } from '../../support/scale.ts';

const readJson = (...path: string[]) => JSON.parse(fs.readFileSync(join(top, ...path), 'utf8'));

/** If the check fails to stop a node, the node must still contact nothing outside this machine. */
const env = {
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
  DOOZERD_WEB: 'false',
};

/** Copies the build without the files that match `missing`, and runs Node in the copy. */
function runWithout(missing: RegExp, args: string[]) {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'doozer-incomplete-'));
  onTestFinished(() => fs.rmSync(cwd, { recursive: true }));
  const filter = (path: string) => !missing.test(path) && !path.endsWith('lib/types');
  for (const path of ['package.json', 'bin', 'dist/lib'])
    fs.cpSync(join(top, path), join(cwd, path), { recursive: true, filter });
  fs.mkdirSync(join(cwd, 'node_modules'));
  for (const name of Object.keys(readJson('package.json').dependencies)) {
    const path = join('node_modules', name);
    if (filter(path)) fs.symlinkSync(join(top, path), join(cwd, path));
    // The manifest stays, so that Node does not find another copy in a parent directory.
    else fs.cpSync(join(top, path, 'package.json'), join(cwd, path, 'package.json'));
  }
  return spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8', timeout: 90_000 });
}

const doozerd = (...flags: string[]) => ['bin/doozerd.js', '--listen', '127.0.0.1:0', ...flags];
const embedded = `require('./dist/lib/node.cjs').startNode({ listen: '127.0.0.1:0', data: 'data', backup: { store: 'store' } })`;

const cases = [
  ['the package @bufbuild/protobuf/wire', /protobuf-wire\.cjs$/, doozerd('--etcd', '127.0.0.1:0')],
  ['the package bcryptjs', /bcryptjs$/, doozerd()],
  ['the package aws4', /aws4\.cjs$/, doozerd('--backup', 's3://bucket', '--data-dir', 'data')],
  ['the web view', /code-editor-\w+\.js$/, doozerd('--web', '127.0.0.1:0')],
  ['the backup process', /open-bucket-\w+\.js$/, ['-e', embedded]],
];

test.each(pickColumns(cases, 0))(
  'a node does not start without all of %s @slow',
  (what, missing, args) => {
    const { status, stderr } = runWithout(missing, args);
    expect(stderr).toContain(`Cannot load ${what} (`);
    expect(status).toBe(1);
  },
);

test('the check covers every package that the bundle of doozerd can load after the start', () => {
  const optional = ['bufferutil', 'koffi', 'utf-8-validate'];
  const usedBeforeStart = [
    ...['@peculiar/asn1-schema', '@peculiar/asn1-x509'],
    ...['chrono-node/en', 'jsonc-parser', 'yaml'],
  ];
  // The client's `schedule` and `config` load these, and no node calls them.
  const unused = ['croner', 'smol-toml'];
  const bundle = fs.readFileSync(join(top, 'dist/lib/doozerd-program.cjs'), 'utf8');
  const required = [...bundle.matchAll(/require\d*(?:\.resolve)?\("([^"]+)"\)/g)]
    .map(([, name]) => name)
    .filter((name) => !isBuiltin(name));
  const checked = [
    '@bufbuild/protobuf/wire',
    'bcryptjs',
    'aws4',
    '@aws-sdk/credential-provider-sso',
    '@smithy/core/config',
    '@smithy/fetch-http-handler',
  ];
  const toRequired = (name) => (packageFiles.has(name) ? `./${packageFiles.get(name)}` : name);
  expect(new Set(required)).toEqual(
    new Set([...checked, ...optional, ...usedBeforeStart, ...unused].map(toRequired)),
  );
});

test('every package that a bundle loads is installed with doozer, or is in a file of its own', () => {
  const { optionalDependencies, devDependencies } = readJson('package.json');
  const lib = join(top, 'dist/lib');
  const loaded = fs
    .readdirSync(lib)
    .filter((name) => /\.c?js$/.test(name))
    .flatMap((name) => [
      ...fs
        .readFileSync(join(lib, name), 'utf8')
        .matchAll(/(?:require\(|import\(|^import .*from )"((?:@[^/"]+\/)?[^/"]+)/gm),
    ])
    .map(([, name]) => name);
  expect(loaded).toEqual(expect.arrayContaining(['ws', ...Object.keys(optionalDependencies)]));
  expect(loaded.filter((name) => name in devDependencies)).toEqual([]);
});
