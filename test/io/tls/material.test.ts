import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { TlsFileContents } from '../../../src/io/tls/files.ts';
import { readTlsFiles } from '../../../src/io/tls/files.ts';
import { validateTlsMaterial } from '../../../src/io/tls/material.ts';
import { pemFile, pemFiles } from '../../support/certificates.ts';

const today = Date.parse('2026-11-20');
const node = { address: '127.0.0.1:8046', isMutualTls: true };
const texts = (name: string, ca?: string): TlsFileContents => readTlsFiles(pemFiles(name, ca));
const catchMessage = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    return (error as Error).message;
  }
  return 'fine';
};
const validate = (given: TlsFileContents, demands = node, at = today) =>
  catchMessage(() => validateTlsMaterial(given, demands, at));
const text = (path: string, content: string) => ({ path, text: content });

describe('TLS files', () => {
  it.each([
    ['node', 'ca'],
    ['node', 'both-cas'],
    ['node2', 'both-cas'],
    ['chained', 'ca'],
    ['alone', 'alone'],
  ])('"%s" is signed by "%s"', (name, ca) => {
    expect(validate(texts(name, ca))).toBe('fine');
  });

  it('are rejected with a specific error if they do not match', () => {
    const { cert, ca } = texts('node', 'ca');
    const { key } = texts('node-b');
    expect(validate({ cert, key, ca })).toBe(
      `Cannot use "${key?.path}" for TLS: it is not the key of the certificate in "${cert?.path}"; use a matching certificate and key`,
    );
    expect(validate({ cert, key: null, ca })).toContain('must be given together');
    expect(validate(texts('chained', 'ca2'))).toContain('no CA in');
    expect(validate({ ...texts('node'), ca }, { ...node, address: '10.0.0.1:1' })).toContain(
      'needs the alternative name IP:10.0.0.1',
    );
    expect(validate({ ...texts('node'), ca }, { ...node, address: 'db1:1' })).toContain(
      'needs the alternative name DNS:db1',
    );
  });

  it('are accepted in the encodings that editors and PowerShell write', () => {
    const directory = mkdtempSync(join(tmpdir(), 'pem-'));
    const saved = (name: string, as: (pem: string) => Buffer) => {
      const path = join(directory, name);
      writeFileSync(path, as(readFileSync(pemFile(name), 'latin1')));
      return path;
    };
    const files = {
      certFile: saved('node', (pem) => Buffer.from(`\ufeff${pem.replaceAll('\n', ' \r\n')}`)),
      keyFile: saved('node-key', (pem) => Buffer.from(`\ufeff${pem}`, 'utf16le')),
      // Two concatenated files: a comment, then a certificate with a byte order mark.
      caFile: saved('ca', (pem) => Buffer.from(`# für uns\n\ufeff${pem}`)),
    };
    expect(validate(readTlsFiles(files))).toBe('fine');
    const caFile = saved('ca', (pem) => Buffer.from(`# für uns\n${pem}`, 'latin1'));
    expect(() => readTlsFiles({ caFile })).toThrow('expected PEM text in UTF-8');
    rmSync(directory, { recursive: true });
  });

  it('are rejected with the path and the expected contents if they are invalid', () => {
    const good = texts('node', 'ca');
    const pem = readFileSync(pemFile('node'), 'latin1');
    const key = readFileSync(pemFile('node-key'), 'latin1');
    const rows: [Partial<TlsFileContents>, string][] = [
      [{ cert: text('/c', '') }, '"/c" for TLS: expected a PEM file'],
      [{ cert: text('/c', key) }, '"/c" for TLS: expected a PEM file'],
      [{ cert: text('/c', pem.slice(0, -40)) }, '"/c" for TLS: a certificate in it is truncated'],
      [{ cert: text('/c', pem.replace(/MII.{20}/, 'MIIx')) }, 'certificate 1 in it cannot be read'],
      [{ ca: text('/a', 'hello') }, '"/a" for TLS: expected a PEM file'],
      [
        { key: text('/k', pem) },
        '"/k" for TLS: expected a PEM file containing "-----BEGIN PRIVATE',
      ],
      [
        { key: text('/k', key.slice(0, 90)) },
        '"/k" for TLS: its key cannot be read: it is truncated',
      ],
      [
        { key: text('/k', key.replaceAll('PRIVATE', 'ENCRYPTED PRIVATE')) },
        '"/k" for TLS: its key has a passphrase',
      ],
    ];
    for (const [changed, expected] of rows) {
      expect(validate({ ...good, ...changed })).toContain(expected);
    }
    expect(validate(texts('expired', 'ca'))).toContain('expired at 2021-01-01');
    expect(validate(good, node, Date.parse('2019-06-01'))).toContain('not valid before 2020-01-01');
  });

  it('are rejected with the path if they are missing or are directories', () => {
    const path = pemFile('nowhere');
    expect(catchMessage(() => readTlsFiles({ caFile: path }))).toBe(
      `Cannot use "${path}" for TLS: there is no such file`,
    );
    expect(catchMessage(() => readTlsFiles({ caFile: '/' }))).toBe(
      'Cannot use "/" for TLS: it is a directory',
    );
  });
});
