// @slow
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { parseUri } from '../../src/client/connect/index.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { nodeTls, pemFile } from '../support/certificates.ts';
import { FakeTerminal } from './fake-terminal.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const secrets = { rw: 'operator-secret', ro: '' };
const pem = (name) => readFileSync(pemFile(name), 'utf8');
const certificates = (...names) => names.map((name) => new X509Certificate(pem(name))).join('');

async function run(env, line) {
  const terminal = new FakeTerminal('', env);
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function startSecured(caText) {
  const { address } = await nodes.start('0', { secrets, tls: nodeTls(), dataDirectory: null });
  writeFileSync(nodes.data('ca.pem'), caText);
  return {
    DOOZER_URI: `doozers:?ca=${address}&sk=${secrets.rw}`,
    DOOZER_TLSCA: nodes.data('ca.pem'),
  };
}

it('a gateway does not start with a truncated URI', async () => {
  const env = { DOOZER_URI: 'doozers:?ca=127.0.0.1:1&tlsca=der:MIIB' };
  expect(await run(env, 'gateway --listen 127.0.0.1:0 --admin 127.0.0.1:0')).toMatchObject({
    status: 2,
    errors: expect.stringContaining('truncated or damaged'),
  });
});

describe('doozer access --uri', () => {
  it("contains the certificates of the operator's CA file, but not its key", async () => {
    const operator = await startSecured(pem('ca2') + pem('node-key') + pem('ca'));
    const { output } = await run(operator, 'access add shop --write /shop --uri');
    expect(output).toMatch(
      /^doozers:\?ca=[0-9.:]+&tlsca=der:[\w-]+\.[\w-]+&sk=shop\.[0-9a-f]{32}\n$/,
    );
    const shop = { DOOZER_URI: output.trim() };
    expect((await run(shop, 'access ca')).output).toBe(certificates('ca2', 'ca'));
    expect((await run(operator, 'access ca')).output).toBe(certificates('ca2', 'ca'));
    expect(await run(shop, 'put /shop/a 1')).toMatchObject({ status: 0 });
    expect(await run(shop, 'put /other 1')).toMatchObject({ status: 2 });

    const renewed = JSON.parse((await run(operator, 'access renew shop --uri --json')).output);
    expect(renewed.uri).toBe(shop.DOOZER_URI.replace(/shop\..*/, renewed.secret));
    expect(await run({ DOOZER_URI: renewed.uri }, 'cat /shop/a')).toMatchObject({ output: '1' });
  });

  it('lists every voter but no spare, and warns if there is no TLS', async () => {
    const voters = (await nodes.voters(3, { secrets })).map(({ address }) => address);
    await nodes.start('spare', { secrets, attach: voters });
    const operator = { DOOZER_URI: `doozer:?ca=${voters[0]}&sk=${secrets.rw}` };
    const { output, errors } = await run(operator, 'access add shop --read /shop --uri');
    expect(parseUri(output)).toMatchObject({ addresses: voters.toSorted(), tls: null });
    expect(errors).toContain('this URI has no TLS');
  });

  it('fails before it connects if the CAs do not fit into a URI', async () => {
    writeFileSync(nodes.data('ca.pem'), rootCertificates.slice(0, 30).join('\n'));
    const operator = { DOOZER_URI: 'doozers:?ca=127.0.0.1:1', DOOZER_TLSCA: nodes.data('ca.pem') };
    const failed = await run(operator, 'access add shop --read /shop --uri');
    expect(failed).toMatchObject({ status: 2, output: '' });
    expect(failed.errors).toContain('the limit is 16.0 KiB');
  });

  it.each([
    ['access --uri', 2, 'it is an option of "access add", "access renew"'],
    ['access change shop --read /a --uri', 2, 'it is an option of "access add", "access renew"'],
    ['access ca shop', 127, 'wrong number of arguments'],
    ['access ca', 2, 'the address names no CA'],
  ])('rejects "%s"', async (line, status, reason) => {
    const result = await run({ DOOZER_URI: 'doozers:?ca=127.0.0.1:1' }, line);
    expect(result).toMatchObject({ status, errors: expect.stringContaining(reason) });
  });
});
