import { execFileSync } from 'node:child_process';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { Alarms } from '../../../src/core/health/index.ts';
import { Certificates, parseAuthority } from '../../../src/io/tls/index.ts';
import { createAuthority, issueNodeCertificate } from '../../../src/io/x509/index.ts';
import { pemFile } from '../../support/certificates.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { lineLogger } from '../../support/line-logger.ts';
import { hasPrograms } from '../../support/programs.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const startMs = Date.parse('2027-01-01');
const [one, other] = [createAuthority('one', startMs), createAuthority('other', startMs)];
const text = one.cert + one.key;
const pem = (name) => readFileSync(pemFile(name), 'latin1');

describe('parseAuthority', () => {
  it.each([
    ['CRLF and a byte order mark', `\ufeff${text.replaceAll('\n', '\r\n')}`],
    ['indentation', text.replaceAll(/^/gm, ' \t\u00a0')],
    ['joined lines', text.replaceAll('\n', ' ')],
    ['escaped line breaks', text.replaceAll('\n', '\\n')],
    ['the key first, and comments', `key:\n${one.key}certificate:\n${one.cert}`],
    ['a second authority', text + other.cert + other.key],
    ['another certificate first', other.cert + text],
  ])('accepts %s', (_, given) => {
    const { authority } = parseAuthority(given, startMs);
    expect(authority.certificate.toString()).toBe(one.cert);
    expect(authority.trusted.join().includes(other.cert)).toBe(given.includes(other.cert));
  });

  const withFlippedBit = (block, getOffset) => {
    const [begin, ...lines] = block.trim().split('\n');
    const der = Buffer.from(lines.slice(0, -1).join(''), 'base64');
    der[getOffset(der)] ^= 1;
    return `${begin}\n${der.toString('base64')}\n${lines.at(-1)}\n`;
  };
  const format = { type: 'pkcs8', format: 'pem' };
  const encrypt = (key, type) =>
    createPrivateKey(key).export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'x' });

  it.each([
    ['it is not PEM text', '/etc/doozer/authority.pem'],
    ['it contains no certificate', one.key],
    ['it contains no private key', one.cert],
    ['certificate 2 is truncated', text + other.cert.slice(0, 200)],
    ['its key is truncated', text.slice(0, -60)],
    ['its key is damaged', one.cert + withFlippedBit(one.key, () => 50)],
    ['of its key is damaged', withFlippedBit(one.cert, (der) => der.length - 1) + one.key],
    ['has a passphrase', one.cert + encrypt(one.key, 'pkcs8')],
    ['has a passphrase', one.cert + encrypt(one.key, 'sec1')],
    ['belongs to none', one.cert + other.key],
    ['belongs to none', one.cert + generateKeyPairSync('ed25519').privateKey.export(format)],
    ["is not a CA's", pem('node') + pem('node-key')],
    ['but the maximum is 16', one.cert.repeat(17) + one.key],
    ['expired at 2037-01-01', text, Date.parse('2037-01-01')],
    ['not valid before 2000-01-01', text, 0],
  ])('reports that %s, without quoting the text (%#)', (reason, given, nowMs = startMs) => {
    const parsed = parseAuthority(given, nowMs);
    expect(parsed.reason).toContain(reason);
    expect(parsed.reason).not.toMatch(/[\w+/]{20}/);
  });

  it('accepts an authority from a machine whose clock was years ahead', () => {
    const { cert, key } = createAuthority('x'.repeat(255), Date.parse('2060-01-01'));
    expect(parseAuthority(cert + key, startMs).kind).toBe('authority');
  });
});

describe('a certificate that the node issues', () => {
  function open(files = {}) {
    const [clock, log, alarms] = [new FakeClock(), [], new Alarms(() => {})];
    const state = { nowMs: startMs, hosts: ['127.0.0.1'], changes: 0 };
    const issuer = {
      authority: parseAuthority(text, startMs).authority,
      optionName: 'tls-authority',
      lifetimeMs: dayMs,
      listHosts: () => state.hosts,
      issue: issueNodeCertificate,
    };
    const certificates = new Certificates({
      ...{ files, issuer, address: '127.0.0.1:1', clock, logger: lineLogger(log), alarms },
      wallMs: () => state.nowMs,
    });
    certificates.onChange(() => state.changes++);
    certificates.start();
    const pollAt = (nowMs) => {
      state.nowMs = nowMs;
      clock.pass(limits.tlsReloadCheckMs);
      return new X509Certificate(certificates.serverOptions().cert);
    };
    return { alarms, certificates, log, pollAt, state };
  }
  const getValidity = ({ validFrom, validTo }) => [Date.parse(validFrom), Date.parse(validTo)];

  it('is renewed with a new key after a third of its lifetime, without an alarm', () => {
    const { alarms, log, pollAt, state } = open();
    const first = pollAt(startMs + 8 * hourMs - 1);
    expect(getValidity(first)).toEqual([startMs - dayMs, startMs + dayMs]);
    expect(state.changes).toBe(0);
    const second = pollAt(startMs + 8 * hourMs);
    expect(getValidity(second)[1]).toBe(startMs + 32 * hourMs);
    expect(second.publicKey.equals(first.publicKey)).toBe(false);
    expect([state.changes, alarms.active]).toEqual([1, []]);
    expect(log.join()).not.toContain('KEY');
  });

  it.each([400, -400])('is renewed at once after the clock steps by %d days', (days) => {
    const { alarms, pollAt } = open();
    const nowMs = startMs + days * dayMs;
    expect(getValidity(pollAt(nowMs))).toEqual([nowMs - dayMs, nowMs + dayMs]);
    expect(alarms.active).toEqual([]);
  });

  it('is renewed when the machine gains an address', () => {
    const { pollAt, state } = open();
    state.hosts = ['127.0.0.1', 'fd00::2', '::ffff:10.0.0.1'];
    const leaf = pollAt(startMs);
    expect(state.hosts.map((host) => leaf.checkIP(host))).toEqual(state.hosts);
  });

  it("raises alarms for the authority's expiry, and clears them if the clock was wrong", () => {
    const { alarms, pollAt } = open();
    const endMs = Date.parse('2037-01-01');
    const alarmsAt = (nowMs) => pollAt(nowMs) && alarms.active.map(({ name }) => name).sort();
    expect(alarmsAt(endMs - 181 * dayMs)).toEqual([]);
    expect(alarmsAt(endMs - 180 * dayMs)).toEqual(['certificate-ends']);
    expect(alarms.active[0].cause).toMatch(/"CN=doozer one \w+" in tls-authority expires at 2037/);
    expect(alarmsAt(endMs)).toEqual(['certificate-ends', 'certificate-expired']);
    expect(alarmsAt(startMs)).toEqual([]);
  });

  it('is renewed while the CA file is damaged, and that file is still reloaded', () => {
    const directory = mkdtempSync(join(tmpdir(), 'doozer-tls-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const caFile = join(directory, 'ca.pem');
    writeFileSync(caFile, pem('ca'));
    const { alarms, certificates, pollAt } = open({ caFile });
    writeFileSync(caFile, 'damaged');
    pollAt(startMs);
    expect(getValidity(pollAt(startMs + dayMs))[1]).toBe(startMs + 2 * dayMs);
    expect(alarms.active.map(({ name }) => name)).toEqual(['certificate-not-taken']);
    expect(certificates.serverOptions().ca).toBe(one.cert + pem('ca'));
    writeFileSync(caFile, other.cert);
    pollAt(startMs + dayMs);
    expect([certificates.serverOptions().ca, alarms.active]).toEqual([one.cert + other.cert, []]);
  });
});

it.runIf(hasPrograms('openssl')).each([
  ['permitted;DNS:shop.example', 'DNS:a.shop.example, IP Address:10.0.0.1, IP Address:127.0.0.1'],
  [
    'permitted;DNS:.shop.example,permitted;IP:10.0.0.0/255.0.0.0',
    'DNS:a.shop.example, IP Address:10.0.0.1',
  ],
  [
    'excluded;DNS:localhost,excluded;IP:127.0.0.0/255.0.0.0',
    'DNS:a.shop.example, DNS:myshop.example, IP Address:10.0.0.1',
  ],
])('omits the names that the constraint %s rules out', (constraints, expected) => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-constraints-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const openssl = (line, input = '') =>
    execFileSync('openssl', line.split(' '), { cwd: directory, input, stdio: 'pipe' });
  openssl(
    `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -keyout key -out ca -addext nameConstraints=critical,${constraints}`,
  );
  const pair = ['ca', 'key'].map((name) => readFileSync(join(directory, name), 'latin1')).join('');
  const { authority } = parseAuthority(pair, Date.now());
  const validity = {
    notBefore: new Date(Date.now() - hourMs),
    notAfter: new Date(Date.now() + hourMs),
  };
  const hosts = ['a.shop.example', 'myshop.example', 'localhost', '10.0.0.1', '127.0.0.1'];
  const { cert } = issueNodeCertificate(authority, hosts, validity);
  expect(new X509Certificate(cert).subjectAltName).toBe(expected);
  expect(String(openssl('verify -CAfile ca', cert))).toContain('OK');
  const issuer = {
    authority,
    optionName: 'tls-authority',
    lifetimeMs: dayMs,
    listHosts: () => hosts,
    issue: issueNodeCertificate,
  };
  const deps = {
    files: {},
    issuer,
    clock: new FakeClock(),
    logger: lineLogger([]),
    alarms: new Alarms(() => {}),
  };
  expect(() => new Certificates({ ...deps, address: 'localhost:1' })).toThrow(
    `its name constraints do not permit this node's address "localhost:1"`,
  );
});
