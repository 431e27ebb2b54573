// Checks who gets in: every protocol with and without a secret, and the products of another `doozer init`.
import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { readCommands, type Site } from './site.ts';

/** The file that every reader tries to get. */
export const canary = { path: '/shop/canary', text: 'only-with-a-secret' } as const;

const host = '10.0.0.1';
const untrusted = 'not signed by a trusted CA';

/** Each command must print its text with the secret, and must not without it. */
export async function checkProtocols(
  site: Site,
  secret: string,
  reporter: Reporter,
): Promise<void> {
  const curl = (url: string, text: string) =>
    [`curl -fsS --cacert ca.pem \${S:+-u "root:$S"} https://${host}:${url}`, text] as const;
  const etcdctl = `etcdctl --endpoints https://${host}:2379 --cacert ca.pem \${S:+--user "root:$S"}`;
  const native = `doozer --address "doozers:?ca=${host}&tlsca=ca.pem\${S:+&sk=$S}"`;
  const gateway = `curl -fsS --cacert ca.pem https://${host}:2379/v3`;
  const login = `${gateway}/auth/authenticate -d '{"name":"root","password":"'$S'"}' | grep -o '"token":"[^"]*' | cut -c10-`;
  const readers = {
    native: [`${native} cat ${canary.path}`, canary.text],
    'native, writing': [`${native} put /other written && echo done`, 'done'],
    HTTP: curl(`8046/v1/tree${canary.path}`, canary.text),
    Consul: curl('8046/v1/catalog/datacenters', 'dc1'),
    metrics: curl('8046/metrics', 'doozer_ready'),
    'web view': curl('8000/', '<html'),
    'etcd, writing': [`${etcdctl} put key ${canary.text}`, 'OK'],
    etcd: [`${etcdctl} get key`, canary.text],
    "etcd's JSON gateway": [
      `${gateway}/kv/range -d '{"key":"a2V5"}' \${S:+-H "Authorization: $(${login})"}`,
      Buffer.from(canary.text).toString('base64'),
    ],
  };
  for (const [name, [script = '', text = '']] of Object.entries(readers)) {
    const allowed = await site.run('operator', script, { S: secret });
    expect(allowed.includes(text), `${name} works with the secret: ${allowed}`);
    const { status, stderr, stdout } = await site.try('operator', script);
    expect(status !== 0 && !stdout.includes(text), `${name} refuses a client without a secret`);
    expect(
      /permission denied|user name is empty|error: 40[01]/.test(stderr),
      `${name} fails for lack of a secret: ${stderr}`,
    );
  }
  const ca = site.read('operator', 'ca.pem');
  expect((await readLegacy(ca, secret)).includes(canary.text), 'a legacy client reads');
  expect((await readLegacy(ca, '')).includes('permission denied'), 'a legacy client is refused');
  for (const port of [8046, 8000, 2379]) {
    const { status } = await site.try('operator', `curl -fsS http://${host}:${port}/livez`);
    expect(status !== 0, `port ${port} refuses plaintext`);
  }
  reporter.result(
    `${Object.keys(readers).length + 1} kinds of request work with the secret, and none without it`,
  );
}

/** Returns the raw responses to ACCESS, if there is a secret, and GET. */
async function readLegacy(ca: string, secret: string): Promise<string> {
  const socket = connectTls({ host, port: 8046, ca });
  socket.setTimeout(30_000, () => socket.destroy(new Error('a legacy request timed out')));
  const request = async (verb: number, field: number, text: string): Promise<string> => {
    const header = [0x08, verb, 0x10, verb, (field << 3) | 2, text.length];
    socket.write(Buffer.from([0, 0, 0, header.length + text.length, ...header]));
    socket.write(text);
    return String(await once(socket, 'data'));
  };
  try {
    return (secret === '' ? '' : await request(99, 5, secret)) + (await request(1, 4, canary.path));
  } finally {
    socket.destroy();
  }
}

/** Returns the serial number and expiry of a node's certificate, once OpenSSL has verified it. */
export async function verifyCertificate(
  site: Site,
  address: string,
): Promise<{ readonly serial: string; readonly expiryMs: number }> {
  const output = await site.run(
    'operator',
    `openssl s_client -connect ${address}:8046 2>/dev/null | openssl x509 > node.pem
    for purpose in sslserver sslclient; do
      openssl verify -x509_strict -purpose $purpose -verify_ip ${address} -CAfile ca.pem node.pem
    done
    openssl x509 -in node.pem -noout -serial -enddate`,
  );
  const [, serial = '', expiry = ''] = /serial=(.*)\nnotAfter=(.*)/.exec(output) ?? [];
  return { serial, expiryMs: Date.parse(expiry) };
}

/** The stranger has the same cluster name and seeds, and later also trusts this cluster's CA. */
export async function checkStrangers(
  site: Site,
  machine: number,
  reporter: Reporter,
): Promise<void> {
  const init = readCommands('operations/first-cluster.md', 'doozer init prod');
  await site.run('stranger', init.replace(/s3:\S+/, 'none'));
  const ca = site.read('operator', 'ca.pem');
  site.write('stranger', 'ca.pem', ca);
  const trusting = `DOOZER_URI=$(echo "$DOOZER_URI" | sed 's/tlsca=[^&]*/tlsca=ca.pem/')`;
  for (const [prepare, refusal] of [
    [':', untrusted],
    [trusting, "the secret is not this cluster's"],
  ] as const) {
    const script = `. ./prod.env; ${prepare}; doozer cat ${canary.path}`;
    const { status, stderr } = await site.try('stranger', script);
    expect(status !== 0 && stderr.includes(refusal), `a client gets "${refusal}": ${stderr}`);
  }
  for (const [env, refusal] of [
    [{}, untrusted],
    [{ DOOZERD_TLS_CA: 'ca.pem' }, 'DOOZERD_SECRET must be the same'],
  ] as const) {
    site.write(machine, 'ca.pem', ca);
    const node = site.startServer(machine, site.read('stranger', 'prod.yaml'), env);
    const isRefused = () => {
      if (node.output.includes(refusal)) return true;
      throw new Error(node.output);
    };
    await until(`a node to log "${refusal}"`, 20_000, isRefused, 250);
    await node.stop('SIGKILL');
  }
  const members = await site.run('operator', '. ./prod.env; doozer members');
  expect(!members.includes(`10.0.0.${machine}:`), `the stranger is no member: ${members}`);
  reporter.result('a client and a node from another init are rejected, even if they trust the CA');
}
