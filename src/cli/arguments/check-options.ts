// The options of health checks, shared by `doozer register` and `doozer run`.

import { closeSync, openSync, readSync } from 'node:fs';
import { resolve } from 'node:path';
import type { CheckSchedule, HealthCheck, ScheduledCheck } from '../../agent/registration/index.ts';
import {
  decodeTextFile,
  errorMessage,
  limits,
  showFileName,
  truncateForMessage,
} from '../../base/index.ts';
import { maskSecrets } from '../process/process-name.ts';
import { type DurationRule, getDurationFlag } from './durations.ts';
import { type Flag, type FlagValues, type ParsedFlags, readFlags } from './flags.ts';

type Flags = FlagValues<[...typeof checkFlags, ...typeof aliveFlags]>;
type CheckName = 'check' | 'alive';

// biome-ignore format: one table row per line.
export const checkFlags = [
  { name: 'check', valuePlaceholder: 'check', description: 'the readiness check: tcp, http:/path, https:/path, cmd:COMMAND or none (default tcp)' },
  { name: 'check-host', valuePlaceholder: 'name', description: "the Host header and TLS server name of HTTP checks (default the instance's address)" },
  { name: 'check-header', valuePlaceholder: 'header', isRepeatable: true, description: "a header for HTTP checks, as 'NAME: VALUE', or @FILE with one on each line; may be repeated" },
  { name: 'check-interval', valuePlaceholder: 'duration', description: 'the delay between readiness checks (default 2s, and 1s after a failure)' },
  { name: 'check-timeout', valuePlaceholder: 'duration', description: 'how long a readiness check may take (default 2s)' },
  { name: 'check-failures', valuePlaceholder: 'count', description: 'the consecutive failures after which the instance is failing (default 3)' },
  { name: 'check-successes', valuePlaceholder: 'count', description: 'the consecutive successes after which the instance is passing (default 1)' },
] as const satisfies Flag[];

// biome-ignore format: one table row per line.
export const aliveFlags = [
  { name: 'alive', valuePlaceholder: 'check', description: 'the liveness check; the program is restarted when it fails' },
  { name: 'alive-interval', valuePlaceholder: 'duration', description: 'the delay between liveness checks (default 2s, and 1s after a failure)' },
  { name: 'alive-timeout', valuePlaceholder: 'duration', description: 'how long a liveness check may take (default 2s)' },
  { name: 'alive-failures', valuePlaceholder: 'count', description: 'the consecutive failures after which the program is restarted (default 3)' },
] as const satisfies Flag[];

const timeRule: DurationRule = {
  minMs: limits.checkTimeMsMin,
  maxMs: limits.checkTimeMsMax,
  toError: (problem) => new TypeError(problem),
};

type ParsedCheck = ScheduledCheck & { readonly needsPort: boolean };

/**
 * Builds the checks of `--check` and `--alive`. `byDefault` applies if `--check` is absent, and
 * `cwd` is the directory for commands and files.
 *
 * @throws TypeError
 */
export async function parseChecks(
  given: Pick<ParsedFlags, 'given'>,
  byDefault: 'tcp' | 'none',
  cwd: string,
): Promise<Record<CheckName, ParsedCheck | null>> {
  // Imported lazily, because it is slow to load.
  const { parseCheck, runCheck } = await import('../../agent/registration/index.ts');
  const flags = readFlags([...checkFlags, ...aliveFlags], given);
  const check = parseCheck(flags.check ?? byDefault);
  const alive = parseCheck(flags.alive || 'none');
  const headers = parseCheckHeaders(flags, cwd);
  if (Object.keys(headers).length > 0 && ![check, alive].some((one) => one && 'path' in one)) {
    const option = flags['check-host'] === null ? '--check-header' : '--check-host';
    throw new TypeError(`${option} needs an HTTP check, such as --check http:/health`);
  }
  const build = (option: CheckName, parsed: HealthCheck | null): ParsedCheck | null => {
    if (parsed === null) {
      const [stray] =
        flags.given.find(
          ([name]) => name.startsWith(`${option}-`) && !/-h(?:ost|eader)$/.test(name),
        ) ?? [];
      if (stray === undefined) return null;
      throw new TypeError(`--${stray} needs a check, such as --${option} http:/health`);
    }
    const schedule = parseSchedule(flags, option);
    const timeoutMs =
      getDurationFlag(flags, `${option}-timeout`, timeRule) ?? limits.checkTimeoutMs;
    const probe: ScheduledCheck['probe'] = async (address, hostHeader, signal) => {
      if (parsed.kind === 'cmd') {
        const { runCheckCommand } = await import('../../agent/supervisor/index.ts');
        const failure = await runCheckCommand(parsed.shellCommand, { cwd, timeoutMs, signal });
        return failure && maskSecrets(failure);
      }
      const failure = await runCheck(parsed, address, { hostHeader, headers, timeoutMs, signal });
      return failure?.endsWith(': status 400') && headers['host'] === undefined
        ? `${failure}; if the server accepts only certain host names, use --check-host`
        : failure;
    };
    return { probe, schedule, needsPort: parsed.kind !== 'cmd' };
  };
  return { check: build('check', check), alive: build('alive', alive) };
}

function parseSchedule(flags: Flags, option: CheckName): CheckSchedule {
  const intervalMs = getDurationFlag(flags, `${option}-interval`, timeRule);
  return {
    intervalMs: intervalMs ?? limits.checkEveryMs,
    retryMs: intervalMs ?? limits.checkRetryMs,
    failureThreshold: parseCount(flags, `${option}-failures`) ?? limits.checksFailedMax,
    successThreshold: (option === 'check' && parseCount(flags, 'check-successes')) || 1,
  };
}

function parseCount(
  flags: Flags,
  name: `${CheckName}-failures` | 'check-successes',
): number | null {
  const text = flags[name];
  if (text === null) return null;
  const count = /^[0-9]+$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= limits.checkThresholdMax) return count;
  const expected = `expected a number from 1 to ${limits.checkThresholdMax}`;
  throw new TypeError(`invalid --${name} ${truncateForMessage(text)}: ${expected}`);
}

// Parses --check-host and --check-header. Values may be secrets, so no message repeats one.

/** Returns the headers of HTTP checks, by lower-case name. @throws TypeError */
function parseCheckHeaders(flags: Flags, cwd: string): Record<string, string> {
  const host = flags['check-host'];
  const lines = flags['check-header'].flatMap((text) =>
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
    const shown = showFileName(file);
    const reason = errorMessage(error).replace(/, \w+ '.*/s, '');
    throw new TypeError(`cannot read --check-header @${shown}: ${reason}`);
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
