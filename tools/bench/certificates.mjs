// Creates the files for mutual TLS on loopback.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runForOutput } from './processes.mjs';

const newKey = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
const extensions = 'subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n';

/** Writes ca.pem into `folder`, and a cert.pem and key.pem that members and clients share. */
export async function createCertificates(folder) {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'extensions'), extensions);
  for (const command of [
    `req -x509 ${newKey} -subj /CN=bench-ca -keyout ca-key.pem -out ca.pem`,
    `req ${newKey} -subj /CN=bench -keyout key.pem -out request.pem`,
    'x509 -req -in request.pem -CA ca.pem -CAkey ca-key.pem -set_serial 1 -extfile extensions -out cert.pem',
  ])
    await runForOutput('openssl', command.split(' '), { cwd: folder });
}
