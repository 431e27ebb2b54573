import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { silentPort } from '../../client/fake-server.ts';
import { FakeTerminal } from '../fake-terminal.ts';

let state: string;
beforeAll(() => {
  state = mkdtempSync(join(tmpdir(), 'doozer-run-'));
  writeFileSync(join(state, 'server.js'), '');
  chmodSync(join(state, 'server.js'), 0o644);
});
afterAll(() => rmSync(state, { recursive: true, force: true }));

async function run(...words: readonly string[]) {
  // The address of an unreachable cluster.
  const { address, close } = await silentPort();
  await close();
  const env = { PATH: '/usr/bin:/bin', DOOZER_URI: `doozer:?ca=${address}` };
  const terminal = new FakeTerminal('', env);
  const status = await doozer(['run', '-state', state, ...words], terminal);
  return { status, errors: terminal.errors, output: terminal.output };
}

describe('doozer run', () => {
  it.each([
    [
      ['-local', 'web', 'node', 'server.js'],
      127,
      'for example: doozer run --local web -- node server.js',
    ],
    [['-local', 'web', '--'], 127, 'for example: doozer run --local web -- PROGRAM'],
    [['-local'], 127, 'missing name'],
    [['-local', 'Web', '--', 'node'], 127, 'as in "web"'],
    [['-local', 'web', '--', 'nodde'], 127, 'cannot start "nodde": no such program'],
    [['-local', 'web', '--', '/etc'], 126, 'it is a directory'],
    [
      ['-local', '--', 'node', 'a.js'],
      127,
      'missing name; for example: doozer run --local web -- node a',
    ],
    [['web', '-local', '-port', '1', '--', 'nodde'], 127, 'cannot start "nodde"'],
    [['-local', 'web', '--', 'node server.js'], 127, 'remove the quotes'],
    [['-local', 'web', '--', 'PORT=1', 'node'], 127, 'use "env PORT=1"'],
    [['-local', '-stop-signal', 'TREM', 'web', '--', 'node'], 127, '"TREM" is not a signal'],
    [['-local', '-stop-signal', 'stop', 'web', '--', 'node'], 127, '"stop" is not a signal'],
    [['-stop', '-stop-signal', 'INT', 'web'], 127, '--stop takes no --stop-signal'],
    [['-stop', '-restart', 'web'], 127, '--stop and --restart cannot be combined'],
    [['-restart', '-port', '1', 'web'], 127, 'stop the run and start it again'],
    [['-local', '-tag', 'blue', 'web', '--', 'node'], 127, '--tag needs a cluster'],
    [['-unit', 'web'], 127, 'for example: doozer run --port 8080 web -- PROGRAM'],
    [['-stop', 'web', '--', 'node'], 127, 'use: doozer run --stop web'],
    [['web', '--', 'node'], 127, 'on this machine only, use --local'],
    [['web', 'node'], 127, 'for example: doozer run --port 8080 web -- node'],
    [['-one', '-local', 'web', '--', 'node'], 127, '--one and --local cannot be combined'],
    [['-one', 'web'], 127, 'for example: doozer run --one web -- PROGRAM'],
    [['-one', '-length', '5ms', 'web', '--', 'node'], 2, 'from 1 s'],
    [['-local', '-keep', 'data', 'web', '--', 'node'], 127, '--keep /srv/shop=s3://bucket/shop'],
    [['-local', '-keep', 'data=ftp://x', 'web', '--', 'node'], 127, 'unsupported backup store'],
    [['-local', '-keep', 'a=s', '-keep', 'a/b=t', 'web', '--', 'node'], 127, 'are nested'],
    [['-local', '-keep', 'a=s', '-keep', 'b=s', 'web', '--', 'node'], 127, 'need separate stores'],
    [['-local', '-exclude', 'live', 'web', '--', 'node'], 127, '--exclude needs --keep'],
    [['-local', '-keep', 'a=s', '-exclude', '../b', 'web', '--', 'node'], 127, 'relative path'],
    [['-choose', 'latest', 'web'], 127, 'expected one of consistent'],
    [['-choose', 'newest', 'web'], 1, 'not waiting for a choice'],
    [['-local', '-before-save', 'true', 'web', '--', 'node'], 127, '--before-save needs --keep'],
    [['-local', '-load', 'a', '-save', 'b', 'web', '--', 'node'], 127, '--load needs --one'],
    [['-one', '-save', 'b', 'web', '--', 'node'], 127, '--save and --load must be used together'],
    [
      ['-one', '-keep', 'a=b', '-save', 'b', 'web', '--', 'node'],
      127,
      'cannot be combined with --keep',
    ],
    [['-local', '-stop-time', 'soon', 'web', '--', 'node'], 127, 'expected a positive duration'],
    [['-local', '-grace', '2m', 'web', '--', 'node'], 127, 'must be less than --stop-time, 90 s'],
    [['-local', '-check', 'http:/', 'web', '--', 'node'], 127, "--check needs the program's port"],
    [['-local', '-port', 'a=1', 'web', '--', 'node'], 127, 'expected a number from 1 to 65535'],
    [['-local', '-port', '1', '-alive', '/', 'web', '--', 'node'], 127, 'use http:/'],
    [['-local', '-start', '0', 'web', '--', 'node'], 127, 'such as 30s'],
    [['--logs'], 127, 'for example: doozer run --logs web'],
    [['--logs', 'web'], 1, 'there is no run "web"'],
    [['-f', 'web'], 127, '--follow needs --logs'],
    [['--logs', '--forget', 'web'], 127, '--logs and --forget cannot be combined'],
    [['--signal', 'web'], 127, '"web" is not a signal'],
    [['--signal', 'hup', 'web', '--', 'node'], 127, 'use: doozer run --signal SIGHUP web'],
    [['--forget', 'web'], 1, 'there is no run "web"'],
    [['--local', '--env-from', 'config', 'web', '--', 'node'], 2, 'did you mean "/config"'],
    [['--local', '--env-from', '/', 'web', '--', 'node'], 127, "the program's own directory"],
    [['--local', '--env-allow', 'PATH', 'web', '--', 'node'], 127, 'needs --env-from'],
    [
      ['--local', '--env-from', '/a', '--env-allow', 'DOOZER_URI', 'web', '--', 'node'],
      127,
      'does not start with DOOZER_',
    ],
    [['-restart', 'web'], 1, 'there is no run "web" for this user on this machine'],
  ])('rejects %j and explains why', async (words, status, expected) => {
    expect(await run(...words)).toMatchObject({
      status,
      errors: expect.stringContaining(expected),
    });
  });

  it('suggests an interpreter for a script that is not executable', async () => {
    const file = join(state, 'server.js');
    const { errors, status } = await run('-local', 'web', '--', file);
    expect(status).toBe(126);
    expect(errors).toContain(`it is not executable; use "node ${file}"`);
  });

  it.each([
    ['#!/bin/sh\r\necho\r\n', 'it has Windows line endings'],
    ['#!/usr/bin/nodde -x\n', 'its interpreter /usr/bin/nodde does not exist'],
  ])('explains why the interpreter of %j cannot be found', async (text, expected) => {
    const file = join(state, 'script');
    writeFileSync(file, text, { mode: 0o755 });
    const { errors, status } = await run('-local', 'web', '--', file);
    expect([status, errors]).toEqual([126, expect.stringContaining(expected)]);
  });

  it('explains how to start a run if there are none', async () => {
    const { errors, status } = await run();
    expect([status, errors]).toEqual([
      0,
      expect.stringContaining('start one with: doozer run --local'),
    ]);
  });
});
