// @slow
// The guide's recipe for a certificate, against Let's Encrypt's test server on loopback.
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { expect, it } from 'vitest';
import { probePort } from '../../../src/agent/gateway/probe-port.ts';
import { hasPrograms } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { createDeployment, portOf } from './support/processes.ts';

/** The gateway's own DNS resolves this name for pebble. */
const host = 'acme.service.doozer';

it.runIf(hasPrograms('pebble', 'lego', 'openssl'))(
  'gets and renews a certificate through the gateway',
  async (context) => {
    const {
      addresses: [authority, lego, tls],
      dns,
      http,
      machine,
      site,
      startGateway,
      stopGateway,
    } = await createDeployment(context);
    const shell = async (script) => {
      const functions = `doozer() { '${process.execPath}' doozer/bin/doozer.js -a ${site.address} "$@"; }
      lego() { command lego --server https://${authority}/dir "$@"; }`;
      const started = machine.spawn(['sh', '-ec', `${functions}\n${script}`], {
        LEGO_CA_CERTIFICATES: 'ca.pem',
      });
      expect((await started.closed)[0], started.err).toBe(0);
    };
    await shell(
      'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -addext subjectAltName=IP:127.0.0.1 -keyout ca.key -out ca.pem',
    );
    const pebble = {
      listenAddress: authority,
      certificate: 'ca.pem',
      privateKey: 'ca.key',
      httpPort: Number(portOf(http)),
    };
    writeFileSync(machine.path('pebble.json'), JSON.stringify({ pebble }));
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', PEBBLE_AUTHZREUSE: '0' };
    machine.spawn(['pebble', '-config', 'pebble.json', '-dnsserver', dns], env);
    await until(async () => (await probePort(authority, 60_000)) === 'open');
    await machine.doozer('route', '--https', host, 'web');

    const recipe = /```sh\n(doozer route \S+acme-challenge.*?)```/s
      .exec(readFileSync('docs/guides/gateway.md', 'utf8'))[1]
      .replaceAll('shop.example', host)
      .replaceAll('127.0.0.1:8402', lego)
      .replace('/etc/lego', 'lego');
    await shell(recipe);
    const file = machine.path('lego/certificates', host);
    await stopGateway();
    await startGateway('--tls', tls, '--tlscert', `${file}.crt`, '--tlskey', `${file}.key`);
    const readStored = () => new X509Certificate(readFileSync(`${file}.crt`)).fingerprint;
    const readServed = async () => {
      const socket = connect(portOf(tls), '127.0.0.1', {
        servername: host,
        rejectUnauthorized: false,
      });
      await once(socket, 'secureConnect');
      const { fingerprint } = socket.getPeerCertificate();
      socket.destroy();
      return fingerprint;
    };
    const first = readStored();
    expect(await readServed()).toBe(first);

    await shell(
      recipe
        .replace(/^(doozer|echo|lego \S+ run).*/gm, '')
        .replace('--days 30', '--days 9999 --no-random-sleep'),
    );
    expect(readStored()).not.toBe(first);
    await until(async () => (await readServed()) === readStored());
  },
);
