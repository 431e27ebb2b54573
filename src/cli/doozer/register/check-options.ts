// The options of health checks, shared by `doozer register` and `doozer run`.

import { closeSync, openSync, readSync } from 'node:fs';
import { resolve } from 'node:path';
import type {
  CheckSchedule,
  HealthCheck,
  ScheduledCheck,
} from '../../../agent/registration/index.ts';
import {
  decodeTextFile,
  errorMessage,
  limits,
  showFileName,
  truncateForMessage,
} from '../../../base/index.ts';
import { listGivenOptions } from '../../kit/arguments/command-line.ts';
import { type DurationRule, parseOptionalDuration } from '../../kit/arguments/durations.ts';
import { maskSecrets } from '../../kit/process/process-name.ts';

type CheckName = 'check' | 'alive';

export type CheckOptions = {
  readonly [Name in `${CheckName}${'' | 'Interval' | 'Timeout' | 'Failures'}`]?: string;
} & {
  readonly checkSuccesses?: string;
  readonly checkHost?: string;
  readonly checkHeader: readonly string[];
};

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
  options: CheckOptions,
  byDefault: 'tcp' | 'none',
  cwd: string,
): Promise<Record<CheckName, ParsedCheck | null>> {
  // Imported lazily, because it is slow to load.
  const { parseCheck, runCheck } = await import('../../../agent/registration/index.ts');
  const check = parseCheck(options.check ?? byDefault);
  const alive = parseCheck(options.alive || 'none');
  const headers = parseCheckHeaders(options, cwd);
  if (Object.keys(headers).length > 0 && ![check, alive].some((one) => one && 'path' in one)) {
    const option = options.checkHost === undefined ? '--check-header' : '--check-host';
    throw new TypeError(`${option} needs an HTTP check, such as --check http:/health`);
  }
  const build = (option: CheckName, parsed: HealthCheck | null): ParsedCheck | null => {
    if (parsed === null) {
      const stray = listGivenOptions(options).find(
        (name) => name.startsWith(`${option}-`) && !/-h(?:ost|eader)$/.test(name),
      );
      if (stray === undefined) return null;
      throw new TypeError(`--${stray} needs a check, such as --${option} http:/health`);
    }
    const schedule = parseSchedule(options, option);
    const timeoutMs =
      parseOptionalDuration(options[`${option}Timeout`], `--${option}-timeout`, timeRule) ??
      limits.checkTimeoutMs;
    const probe: ScheduledCheck['probe'] = async (address, hostHeader, signal) => {
      if (parsed.kind === 'cmd') {
        const { runCheckCommand } = await import('../../../agent/supervisor/index.ts');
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

function parseSchedule(options: CheckOptions, option: CheckName): CheckSchedule {
  const intervalMs = parseOptionalDuration(
    options[`${option}Interval`],
    `--${option}-interval`,
    timeRule,
  );
  return {
    intervalMs: intervalMs ?? limits.checkEveryMs,
    retryMs: intervalMs ?? limits.checkRetryMs,
    failureThreshold:
      parseCount(options[`${option}Failures`], `${option}-failures`) ?? limits.checksFailedMax,
    successThreshold:
      (option === 'check' && parseCount(options.checkSuccesses, 'check-successes')) || 1,
  };
}

function parseCount(text: string | undefined, name: string): number | null {
  if (text === undefined) return null;
  const count = /^[0-9]+$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= limits.checkThresholdMax) return count;
  const expected = `expected a number from 1 to ${limits.checkThresholdMax}`;
  throw new TypeError(`invalid --${name} ${truncateForMessage(text)}: ${expected}`);
}

// Parses --check-host and --check-header. Values may be secrets, so no message repeats one.

/** Returns the headers of HTTP checks, by lower-case name. @throws TypeError */
function parseCheckHeaders(options: CheckOptions, cwd: string): Record<string, string> {
  const host = options.checkHost;
  const lines = options.checkHeader.flatMap((text) =>
    text.startsWith('@')
      ? readHeaderFile(text.slice(1), cwd)
      : [{ text, source: '--check-header' }],
  );
  if (host !== undefined) lines.unshift({ text: `Host: ${host}`, source: '--check-host' });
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
