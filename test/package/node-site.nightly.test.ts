// The download of Node for the artefacts, from a site with Node's layout and a releaser of its own.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hashFile } from '../../tools/release/archive.mjs';
import { downloadNode } from '../../tools/release/node-site.mjs';
import { architectures, nodeVersion } from '../../tools/release/targets.mjs';
import { hasPrograms } from '../support/programs.ts';

describe.runIf(hasPrograms('gpg', 'gpgv', 'xz'))("Node's site", () => {
  let root: string;
  const at = (...path: string[]) => join(root, ...path);
  const gpg = (signer: string, args: string[], input = '') =>
    execFileSync('gpg', ['--homedir', at(signer), '--batch', ...args], { input, stdio: 'pipe' });
  const sign = (text: string, signer = 'releaser') => String(gpg(signer, ['--clearsign'], text));
  const toName = (cpu: string) => `node-v${nodeVersion}-linux-${cpu}`;
  const [x64, arm64] = ['x64', 'arm64'].map((cpu) => `${toName(cpu)}.tar.xz`);
  const formatLine = (name: string, of = name) => `${hashFile(at(of))}  ${name}\n`;
  const list = 'SHASUMS256.txt.asc';

  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'doozer-node-site-'));
    for (const signer of ['releaser', 'stranger']) {
      mkdirSync(at(signer), { mode: 0o700 });
      gpg(signer, ['--passphrase', '', '--quick-generate-key', signer, 'ed25519']);
    }
    for (const cpu of ['x64', 'arm64']) {
      mkdirSync(at(toName(cpu), 'bin'), { recursive: true });
      for (const file of ['bin/node', 'LICENSE'])
        writeFileSync(at(toName(cpu), file), `${file} ${cpu}`);
      execFileSync('tar', ['-cJf', `${toName(cpu)}.tar.xz`, toName(cpu)], { cwd: root });
    }
  });
  afterAll(() => {
    for (const signer of ['releaser', 'stranger'])
      spawnSync('gpgconf', ['--homedir', at(signer), '--kill', 'gpg-agent']);
    rmSync(root, { recursive: true, force: true });
  });

  async function download(directory: string, changed = {}, architecture = architectures.amd64) {
    const files = {
      'pubring.kbx': readFileSync(at('releaser', 'pubring.kbx')),
      [list]: sign(formatLine(arm64) + formatLine(x64)),
      [x64]: readFileSync(at(x64)),
      [arm64]: readFileSync(at(arm64)),
      ...changed,
    };
    const server = createServer(({ url }, response) => {
      const body = files[url.replace(`/dist/v${nodeVersion}/`, '').replace('/keys/', '')];
      response.writeHead(body === undefined ? 404 : 200, { connection: 'close' }).end(body);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void server.close());
    const url = `http://127.0.0.1:${server.address().port}`;
    const site = { distUrl: `${url}/dist`, keyringUrl: `${url}/keys/pubring.kbx` };
    return downloadNode(site, architecture, directory);
  }

  test.each(Object.values(architectures))('supplies Node for $name', async (architecture) => {
    const [directory, cpu] = [mkdtempSync(at('out-')), architecture.npmCpu];
    const { sha256 } = await download(directory, {}, architecture);
    expect(sha256).toBe(hashFile(at(`${toName(cpu)}.tar.xz`)));
    for (const file of ['bin/node', 'LICENSE'])
      expect(readFileSync(join(directory, file), 'utf8')).toBe(`${file} ${cpu}`);
  });

  const unsigned = /cannot verify that a releaser of Node has signed/;
  test.each([
    [
      'a wrong checksum',
      () => ({ [list]: sign(formatLine(x64, arm64)) }),
      /was signed; do not use it/,
    ],
    ['a truncated archive', () => ({ [x64]: readFileSync(at(x64)).subarray(0, 99) }), /was signed/],
    ['a missing checksum', () => ({ [list]: sign(formatLine(arm64)) }), /has no checksum of/],
    [
      'a checksum outside the signature',
      () => ({ [list]: formatLine(x64) + sign(formatLine(arm64)) }),
      /has no checksum of/,
    ],
    ['an unsigned list', () => ({ [list]: formatLine(x64) }), unsigned],
    [
      'an altered list',
      () => ({ [list]: sign(formatLine(x64, arm64)).replace(/^[0-9a-f]{64}/m, hashFile(at(x64))) }),
      unsigned,
    ],
    ["a stranger's signature", () => ({ [list]: sign(formatLine(x64), 'stranger') }), unsigned],
    ['an empty keyring', () => ({ 'pubring.kbx': '' }), unsigned],
    ['a missing list', () => ({ [list]: undefined }), /cannot download .*SHASUMS256.*status 404/],
    ['a missing archive', () => ({ [x64]: undefined }), /cannot download .*tar.xz.*status 404/],
  ])('is refused with %s', async (_, change, message) => {
    const directory = mkdtempSync(at('out-'));
    await expect(download(directory, change())).rejects.toThrow(message);
    expect(existsSync(join(directory, 'bin'))).toBe(false);
  });
});
