import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { CertificateSet } from '../../../../src/agent/gateway/certificates.ts';
import { systemClock } from '../../../../src/io/system/index.ts';
import { silentLogger } from '../../../server/api/rpc/support/silent.ts';
import { installPem, pemFiles } from '../../../support/certificates.ts';
import { instance, startProxy } from './support/proxied.ts';

const hostPort = (address: string) => {
  const [host = '', port] = address.split(':');
  return { host, port: Number(port) };
};

it('serves TLS, and uses a reloaded certificate for new connections', async () => {
  const directoryPath = mkdtempSync(join(tmpdir(), 'doozer-gateway-'));
  onTestFinished(() => rmSync(directoryPath, { recursive: true }));
  const files = {
    certFile: join(directoryPath, 'cert.pem'),
    keyFile: join(directoryPath, 'key.pem'),
  };
  const put = (name: string) => {
    installPem(name, files.certFile);
    installPem(`${name}-key`, files.keyFile);
  };
  put('node');
  const certificates = new CertificateSet([files], systemClock(), silentLogger);
  onTestFinished(() => certificates.stop());
  const { directory, proxy } = await startProxy();
  const address = await proxy.listen('127.0.0.1:0', certificates);
  const { port: own } = await instance(({ headers }, response) => {
    response.end(headers['x-forwarded-proto']);
  });
  directory.serve('web', [own]);
  const ask = async (agent: Agent) => {
    const headers = { host: 'web.localhost' };
    const url = `https://${address}/`;
    const sent = request(url, { agent, headers, rejectUnauthorized: false }).end();
    const [answer] = await once(sent, 'response');
    const fingerprint = (answer.socket as TLSSocket).getPeerCertificate().fingerprint256;
    let body = '';
    for await (const chunk of answer) body += chunk;
    return { body, shown: fingerprint };
  };
  const before = new Agent({ keepAlive: true });
  const after = new Agent({ keepAlive: true });
  const first = await ask(before);
  expect(first.body).toBe('https');
  put('node2');
  certificates.reload();
  expect((await ask(after)).shown).not.toBe(first.shown);
  expect((await ask(before)).shown).toBe(first.shown);
  // A request that offers cleartext HTTP/2 is still served.
  const offering = connect({ ...hostPort(address), rejectUnauthorized: false });
  offering.write(
    'GET / HTTP/1.1\r\nHost: web.localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n',
  );
  let received = '';
  for await (const chunk of offering) received += chunk;
  expect(received).toContain('200 OK');
  before.destroy();
  after.destroy();
});

it('selects the certificate by server name, and reloads each one', async () => {
  const directoryPath = mkdtempSync(join(tmpdir(), 'doozer-gateway-'));
  onTestFinished(() => rmSync(directoryPath, { recursive: true }));
  const files = {
    certFile: join(directoryPath, 'cert.pem'),
    keyFile: join(directoryPath, 'key.pem'),
  };
  const install = (name: string) => {
    installPem(name, files.certFile);
    installPem(`${name}-key`, files.keyFile);
  };
  install('elsewhere');
  const certificates = new CertificateSet(
    [pemFiles('node'), pemFiles('wildcard'), files, pemFiles('node2')],
    systemClock(),
    silentLogger,
  );
  onTestFinished(() => certificates.stop());
  const { proxy } = await startProxy();
  const address = hostPort(await proxy.listen('127.0.0.1:0', certificates));
  const subject = async (servername: string) => {
    const socket = connect({ ...address, servername, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const name = String(socket.getPeerCertificate().subject.CN);
    socket.destroy();
    return name.replace('doozer test ', '');
  };
  for (const [name, expected] of [
    ['localhost', 'node'],
    ['elsewhere.example', 'elsewhere'],
    ['Elsewhere.EXAMPLE.', 'elsewhere'],
    ['a.shop.example', 'wildcard'],
    ['a.b.shop.example', 'node'],
    ['unknown.example', 'node'],
    ['', 'node'],
  ]) {
    expect([name, await subject(name)]).toEqual([name, expected]);
  }
  install('exact');
  certificates.reload();
  expect(await subject('www.shop.example')).toBe('exact');
  expect(await subject('elsewhere.example')).toBe('node');
});
