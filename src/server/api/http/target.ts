import type { IncomingMessage } from 'node:http';
import { limits, parseDuration } from '../../../base/index.ts';
import { Problem } from './problem.ts';

/** The parsed target of a request. */
export type RequestTarget = {
  /** The path, which is still percent-encoded. */
  readonly path: string;
  readonly query: string;
  /** The requested host, possibly with a port. Empty if the request names none. */
  readonly host: string;
};

/**
 * Parses the request target. A proxy may send an absolute URL, whose host overrides `Host` (RFC
 * 9112, 3.2.2).
 */
export function parseTarget({
  headers,
  url = '/',
}: Pick<IncomingMessage, 'headers' | 'url'>): RequestTarget {
  const whole = url.startsWith('/') ? null : /^https?:\/\/([^/?#]*)/i.exec(url);
  const rest = whole === null ? url : url.slice(whole[0].length);
  const at = rest.indexOf('?');
  return {
    path: at === -1 ? rest : rest.slice(0, at),
    query: at === -1 ? '' : rest.slice(at + 1),
    host: whole?.[1] ?? headers.host ?? '',
  };
}

/**
 * Decodes the tree path that follows `/v1/tree`. An encoded slash counts as a slash. The remaining
 * path rules are checked later.
 *
 * @throws Problem if the path is too long, wrongly encoded, or has a dot segment.
 */
export function decodeTreePath(escaped: string): string {
  const path = percentDecode(escaped) || '/';
  if (path.length > limits.pathBytesMax + (path.endsWith('/') ? 1 : 0)) {
    const reason = `the limit is ${limits.pathBytesMax} bytes, got ${path.length}`;
    throw new Problem('ERR_TOO_LARGE', `Path "${path.slice(0, 80)}..." is too long: ${reason}`, {
      status: 414,
    });
  }
  if (/\/\.\.?(?:\/|$)/.test(path)) {
    const reason =
      'clients and proxies remove "." and ".." from URLs, so use another protocol for this path';
    throw new Problem('ERR_BAD_PATH', `Invalid path "${path}": ${reason}`);
  }
  return path;
}

/** @throws Problem if the percent-encoding is invalid. */
function percentDecode(text: string): string {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    const reason =
      'each % must be followed by two hexadecimal digits, and the result must be UTF-8';
    throw new Problem('ERR_BAD_ARGUMENT', `Cannot decode "${text.slice(0, 80)}": ${reason}`);
  }
}

/**
 * The query parameters of a request. Getters return `null` for an absent parameter and throw a
 * Problem for an invalid one.
 */
export class QueryParameters {
  readonly #values = new Map<string, string>();

  /**
   * Parses a query string. As in paths, `+` is a literal plus sign: only HTML forms use it for a
   * space.
   *
   * @throws Problem for a name that is not in `known`. Otherwise a typo such as `?lenght=10s` would
   * create a permanent file.
   */
  constructor(query: string, known: readonly string[]) {
    for (const pair of query.split('&')) {
      if (pair === '') continue;
      const [escaped = '', ...value] = pair.split('=');
      const name = percentDecode(escaped);
      if (!known.includes(name)) {
        const expected =
          known.length === 0
            ? 'this route takes no parameters'
            : `expected one of ${known.join(', ')}`;
        throw new Problem(
          'ERR_BAD_ARGUMENT',
          `Unknown parameter "${name.slice(0, 80)}": ${expected}`,
        );
      }
      if (this.#values.has(name)) {
        throw new Problem('ERR_BAD_ARGUMENT', `Parameter "${name}" is given more than once`);
      }
      this.#values.set(name, percentDecode(value.join('=')));
    }
  }

  text(name: string): string | null {
    return this.#values.get(name) ?? null;
  }

  flag(name: string): boolean {
    const value = this.text(name);
    if (value === null || value === 'false') return false;
    if (value === '' || value === 'true') return true;
    throw new Problem('ERR_BAD_ARGUMENT', `"${name}" must be true or false, not "${value}"`);
  }

  /** Returns a duration in milliseconds, which must be within the given bounds. */
  duration(name: string, msMin: number, msMax: number): number | null {
    const value = this.text(name);
    if (value === null) return null;
    const ms = parseDuration(value);
    if (ms !== null && ms >= msMin && ms <= msMax) return Math.ceil(ms);
    const expected = `a duration from ${msMin / 1000}s to ${msMax / 1000}s, such as 30s`;
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `"${name}" must be ${expected}, not "${value.slice(0, 80)}"`,
    );
  }

  integer(name: string): number | null {
    const value = this.text(name);
    if (value === null) return null;
    const n = /^[0-9]+$/.test(value) ? Number(value) : Number.NaN;
    if (Number.isSafeInteger(n)) return n;
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `"${name}" must be a non-negative integer, not "${value.slice(0, 80)}"`,
    );
  }

  choice<Choice extends string>(name: string, choices: readonly Choice[]): Choice | null {
    const value = this.text(name);
    const found = choices.find((choice) => choice === value);
    if (value === null || found !== undefined) return found ?? null;
    const expected = `one of ${choices.join(', ')}`;
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `"${name}" must be ${expected}, not "${value.slice(0, 80)}"`,
    );
  }

  revision(name: string): number | null {
    const value = this.text(name);
    if (value === null) return null;
    const revision = /^[0-9]+$/.test(value) ? Number(value) : 0;
    if (revision > 0 && Number.isSafeInteger(revision)) return revision;
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `"${name}" must be a revision (a positive integer), not "${value}"`,
    );
  }
}
