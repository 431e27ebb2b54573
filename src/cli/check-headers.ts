// Parses --check-host and --check-header. Values may be secrets, so no message repeats one.
import { closeSync, openSync, readSync } from 'node:fs';
import { resolve } from 'node:path';
import { decodeTextFile, errorMessage, limits, truncateForMessage } from '../base/index.ts';
import { allGiven, lastGiven, type ParsedFlags } from './go-flags.ts';

/** Returns the headers of HTTP checks, by lower-case name. @throws TypeError */
export function parseCheckHeaders(
  flags: Pick<ParsedFlags, 'given'>,
  cwd: string,
): Record<string, string> {
  const host = lastGiven(flags, 'check-host');
  const lines = allGiven(flags, 'check-header').flatMap((text) =>
    text.startsWith('@')
      ? readHeaderFile(text.slice(1), cwd)
      : [{ text, source: '--check-header' }],
  );
  if (host !== null) lines.unshift({ text: `Host: ${host}`, source: '--check-host' });
  const headers = new Map<string, string>();
  let bytes = 0;
  for (const { source, text } of lines) {
    const invalid = (reason: string) => new TypeError(`invalid ${source}: ${reason}`);
    bytes += Buffer.byteLength(text);
    if (bytes > limits.checkHeadersBytesMax) {
      throw invalid(`the headers have more than ${limits.checkHeadersBytesMax} bytes`);
    }
    const [, given, rest = ''] = /^([\w!#$%&'*+.^`|~-]+):(.*)$/s.exec(text.trim()) ?? [];
    if (given === undefined) throw invalid(`expected 'NAME: VALUE' in quotes, or @FILE`);
    const [name, value] = [given.toLowerCase(), rest.trim()];
    const header = `the header ${truncateForMessage(given)}`;
    if (value === '') throw invalid(`${header} has no value`);
    if (/[^\P{Cc}\t]/u.test(value))
      throw invalid(`${header} contains a line break or control character`);
    if (headers.has(name)) throw invalid(`${header} is given twice`);
    if (name === 'content-length' || name === 'transfer-encoding') {
      throw invalid(`${header} cannot be set, because a check has no body`);
    }
    if (name === 'host' && !/^(?:[\w.-]+|\[[\da-f:.]+\])(?::\d+)?$/i.test(value)) {
      throw invalid('expected HOST or HOST:PORT in ASCII, such as shop.example');
    }
    // Node sends one byte for each character, so encode the value as UTF-8 first.
    headers.set(name, Buffer.from(value).toString('latin1'));
  }
  return Object.fromEntries(headers);
}

function readHeaderFile(file: string, cwd: string): { text: string; source: string }[] {
  const option = `--check-header @${truncateForMessage(file)}`;
  const bytes = Buffer.alloc(limits.checkHeadersBytesMax + 1);
  let length = 0;
  try {
    const fd = openSync(resolve(cwd, file), 'r');
    try {
      for (let count = 1; count > 0 && length < bytes.length; length += count) {
        count = readSync(fd, bytes, length, bytes.length - length, null);
      }
    } finally {
      closeSync(fd);
    }
  } catch (error) {
    throw new TypeError(`cannot read ${option}: ${errorMessage(error)}`);
  }
  if (length > limits.checkHeadersBytesMax) {
    throw new TypeError(`invalid ${option}: it has more than ${limits.checkHeadersBytesMax} bytes`);
  }
  const decoded = decodeTextFile(bytes.subarray(0, length));
  if (decoded.kind === 'invalid') {
    throw new TypeError(`invalid ${option}, line ${decoded.line}: ${decoded.reason}`);
  }
  const lines = decoded.text
    .split('\n')
    .map((text, i) => ({ text, source: `${option}, line ${i + 1}` }))
    .filter(({ text }) => text.trim() !== '');
  if (lines.length === 0) throw new TypeError(`invalid ${option}: the file is empty`);
  return lines;
}
