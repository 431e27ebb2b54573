// Finds the option that an unknown property was meant to be.
import { editDistance } from './text.ts';

/** Longer names are not typos, and would be slow to compare. */
const nameLengthMax = 40;

/** Ignores letter case, separators and a time unit, so that `timeout` and `TIMEOUT_MS` both match `timeoutMs`. */
const optionStem = (name: string): string =>
  name
    .replace(/[-_ ]/g, '')
    .toLowerCase()
    .replace(/(?<=.{4})(ms|millis|milliseconds|secs?|seconds)$/, '');

/** Returns the option with the same first letter and one typo, or two in a long name, or else `null`. */
function misspelledOption(name: string, options: readonly string[]): string | null {
  if (name.length > nameLengthMax) return null;
  const stem = optionStem(name);
  let best: string | null = null;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const option of options) {
    if (option[0] !== stem[0]) continue;
    const expected = optionStem(option);
    const distance = Math.min(
      editDistance(stem, expected),
      editDistance(name.toLowerCase(), option.toLowerCase()),
    );
    const allowed = expected.length < 3 ? 0 : expected.length < 9 ? 1 : 2;
    if (distance <= allowed && distance < bestDistance) [best, bestDistance] = [option, distance];
  }
  return best;
}

/** The names that other libraries use for our options, normalised by `optionStem`. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  signal: ['abort', 'abortsignal', 'abortcontroller'],
  timeoutMs: ['deadline', 'wait', 'maxwait', 'waittimeout', 'acquiretimeout'],
  lengthMs: ['ttl', 'ttlms', 'leasettl', 'leaselength', 'leasetime', 'leaseduration', 'expiresin'],
  ttl: ['ttl', 'ttlseconds', 'ex', 'expire', 'expires', 'expiresin', 'expiry'],
  ttlMs: ['ttlms'],
  lease: ['leaseid', 'ttl', 'ttlms', 'ephemeral', 'expiresin'],
  keep: ['keepalive', 'autokeepalive', 'autorenew'],
  ifAbsent: ['ifnotexists', 'ifmissing', 'nx'],
  ifRevision: ['rev', 'revision', 'ifrev', 'ifmatch', 'cas', 'expectedrevision', 'prevrevision'],
  unchangedSince: ['rev', 'revision', 'cas', 'expectedrevision', 'prevrevision'],
  revision: ['rev', 'at', 'atrevision'],
  atLeast: ['minrevision'],
  local: ['stale', 'serializable'],
  after: ['startafter'],
  from: ['rev', 'revision', 'since', 'after', 'fromrev', 'fromrevision', 'startrevision'],
  to: ['until', 'torev', 'torevision', 'endrevision'],
  previous: ['prev', 'prevkv'],
  compares: ['if', 'when', 'condition', 'conditions', 'comparisons'],
  ifTrue: ['then', 'success', 'ops', 'operations'],
  ifFalse: ['else', 'otherwise', 'failure'],
  meta: ['metadata'],
  address: ['host', 'hostname', 'ip'],
  uri: ['url'],
  addresses: ['address', 'hosts', 'endpoints'],
  tls: ['ssl', 'secure', 'usetls', 'usessl', 'tlsoptions', 'ssloptions', 'cafile', 'tlsca', 'ca'],
  caFile: ['ca', 'capath', 'cacert', 'tlsca'],
  certFile: ['cert', 'certpath', 'tlscert'],
  keyFile: ['key', 'keypath', 'tlskey'],
  requestTimeoutMs: ['timeout'],
  prefer: ['preferred'],
  data: ['datadir'],
};

/** Returns the option that `name` was probably meant to be, as a synonym or a misspelling, or `null`. */
export function intendedOption(name: string, options: readonly string[]): string | null {
  const stem = optionStem(name);
  return (
    options.find((option) => synonyms[option]?.includes(stem)) ?? misspelledOption(name, options)
  );
}

/** Returns the end of a message about the unknown option `name`: the nearest option, or all of them. */
export function optionHint(name: string, options: readonly string[]): string {
  const intended = intendedOption(name, options);
  return intended === null
    ? `the options are ${options.join(', ')}`
    : `did you mean "${intended}"?`;
}
