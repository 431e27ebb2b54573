import type { KeepRule } from '../backup/index.ts';
import { type LogLevel, limits, logLevels, parseLogLevel } from '../base/index.ts';
import type { DaemonOptions } from '../daemon/index.ts';
import {
  defaultWebPort,
  isClusterName,
  isHostName,
  isOrigin,
  parseAddress,
  parseListenAddress,
  parseSharedAddress,
  parseUri,
} from '../naming/index.ts';
import { compileGlob } from '../paths/index.ts';
import { Complaint, withHelp } from './complaint.ts';
import { doozerdDefaults } from './doozerd-help.ts';
import { parseSpan } from './durations.ts';
import { allGiven, isOn, lastGiven, type ParsedFlags, parseGoBoolean } from './go-flags.ts';
import { variable } from './variables.ts';

type Environment = Readonly<Record<string, string | undefined>>;
type Defaulted = keyof typeof doozerdDefaults;
type HistoryKept = Pick<DaemonOptions, 'historyRevisions' | 'historySeconds' | 'eventSeconds'>;

/** A year. Longer pauses are slips of the keyboard, and timers could not hold them. */
const longestSeconds = 31_536_000;
const pulseSecondsMin = 0.01;
const backupSecondsMin = 0.1;
const hoursOf: Readonly<Record<string, number>> = { h: 1, d: 24, w: 168 };
const hourMs = 3_600_000;
const keepMsMax = 3650 * 24 * hourMs;

/** Reads flags and environment. A value beyond its bound is a complaint that names both, status 1. */
export function daemonOptions(
  flags: ParsedFlags,
  env: Environment,
  version: string,
): DaemonOptions {
  const clusterName = clusterNameOf(textOf(flags, 'c'));
  const listen = listenAddress(textOf(flags, 'l'));
  const web = lastGiven(flags, 'w');
  secondsOf(flags, 'fill', { least: 0 });
  const attach = attachAddresses(flags);
  const seeds = seedAddresses(flags);
  if (seeds.length > 0 && attach.length > 0) {
    throw refuse('-seed and -a: use one of them; a node with -seed finds its cluster by the list');
  }
  const isReplica = isOn(flags, 'replica');
  if (isReplica) checkReplica(flags, attach);
  const advertise = lastGiven(flags, 'advertise');
  if (advertise !== null) checkAdvertised(advertise);
  return {
    clusterName,
    listen,
    attach,
    ...(seeds.length > 0 && { seeds }),
    ...(advertise !== null && { advertise }),
    ...(isReplica && { isReplica }),
    bootUri: isReplica ? null : bootUriOf(flags, env),
    web: web === null ? 'default' : webAddress(web),
    webExplicit: web !== null,
    browsers: { origins: originsOf(flags), hosts: hostsOf(flags) },
    pulseMs: secondsOf(flags, 'pulse', { least: pulseSecondsMin }) * 1000,
    silenceMs: silenceMsOf(flags),
    ...historyOf(flags),
    dataFolder: dataFolderOf(lastGiven(flags, 'data'), clusterName, listen),
    wal: {
      readableBytes: bytesIn('log-kept', textOf(flags, 'log-kept'), limits.logReadableBytesMax),
    },
    ...quotaOf(flags),
    minVoters: countOf(flags, 'min-voters', limits.votersMax),
    clientsPerAddress: countOf(flags, 'clients-per-ip', limits.connectionsMax),
    secrets: secretsOf(env),
    version,
    tls: tlsOf(flags),
    ...backupOf(flags),
    logLevel: logLevelOf(flags),
    ...auditOf(flags),
  };
}

/** What only members have is a slip where a replica is started. */
function checkReplica(flags: ParsedFlags, attach: readonly string[]): void {
  if (attach.length === 0) {
    throw refuse('-replica needs -a with a node to read from, as in: -replica -a 10.0.0.1:8046');
  }
  for (const name of ['seed', 'b', 'backup', 'timeout', 'min-voters', 'pulse']) {
    if (lastGiven(flags, name) !== null) {
      throw refuse(`-replica and -${name}: only members have that; leave one of them out`);
    }
  }
}

function backupOf(flags: ParsedFlags): Pick<DaemonOptions, 'backup'> {
  const url = lastGiven(flags, 'backup');
  const keyFile = lastGiven(flags, 'backup-key');
  if (url === '') throw refuse('-backup "": name a folder, or s3://BUCKET/PREFIX');
  if (keyFile === '') throw refuse('-backup-key "": name a file');
  if (url === null) {
    if (keyFile !== null) throw refuse('-backup-key needs -backup');
    return {};
  }
  const everyMs = secondsOf(flags, 'backup-every', { least: backupSecondsMin }) * 1000;
  return { backup: { url, keyFile, everyMs, keep: keepOf(flags), program: process.argv[1] ?? '' } };
}

/** Two times as people write them, such as `7d,30d`. After a single one nothing is kept. */
function keepOf(flags: ParsedFlags): KeepRule {
  const text = textOf(flags, 'backup-keep');
  const times = text.split(',').map((time) => {
    const [, number, unit = ''] = /^ *([0-9]+(?:\.[0-9]+)?) ?([hdw]) *$/i.exec(time) ?? [];
    return Number(number) * (hoursOf[unit.toLowerCase()] ?? Number.NaN) * hourMs;
  });
  const [everyMs = 0, dailyMs = everyMs] = times;
  if (times.length > 2 || times.some(Number.isNaN)) {
    throw badFlag(
      `invalid value "${text}" for flag -backup-keep: two times are wanted, in hours, days or weeks, such as 7d,30d`,
    );
  }
  if (Math.min(...times) < hourMs || Math.max(...times) > keepMsMax) {
    throw refuse(`-backup-keep ${text}: each must be from 1h to 3650d`);
  }
  if (everyMs <= dailyMs) return { everyMs, dailyMs };
  throw refuse(`-backup-keep ${text}: the second time, of one state a day, must be the longer one`);
}

const refuse = (line: string): Complaint => new Complaint(`doozerd: ${line}`, 1);

/** A value that is not even of the flag's kind: a wrong flag, which Go ends with status 2. */
export const badFlag = (reason: string): Complaint => new Complaint(withHelp('doozerd', reason), 2);

const textOf = (flags: ParsedFlags, name: Defaulted): string =>
  lastGiven(flags, name) ?? doozerdDefaults[name];

function secondsOf(flags: ParsedFlags, name: Defaulted, { least }: { least: number }): number {
  const text = textOf(flags, name);
  const seconds = /^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)(e[+-]?[0-9]+)?$/i.test(text)
    ? Number(text)
    : (parseSpan(text) ?? Number.NaN) / 1000;
  if (Number.isNaN(seconds)) {
    throw badFlag(
      `invalid value "${text}" for flag -${name}: a number of seconds is wanted, or a time such as 5m`,
    );
  }
  if (seconds < least || seconds > longestSeconds) {
    throw refuse(`-${name} ${text}: must be from ${least} to ${longestSeconds} seconds`);
  }
  return seconds;
}

function silenceMsOf(flags: ParsedFlags): number {
  const ms = secondsOf(flags, 'timeout', { least: 0 }) * 1000;
  if (ms === 0 || ms >= limits.silenceMinMs) return ms;
  throw refuse(
    `-timeout ${textOf(flags, 'timeout')}: must be 0 (never) or at least ${limits.silenceMinMs / 1000} second`,
  );
}

/** A plain number counts revisions, as it always did. */
function historyOf(flags: ParsedFlags): HistoryKept {
  const text = lastGiven(flags, 'hist');
  if (text === null) {
    const { historyEventSecondsUsual: eventSeconds, historyRevisions } = limits;
    return { historyRevisions, eventSeconds };
  }
  if (/^[+-]?[0-9]+$/.test(text)) {
    return { historyRevisions: countIn('hist', text, limits.historyRevisionsMax) };
  }
  const ms = parseSpan(text);
  if (ms === null) {
    throw badFlag(
      `invalid value "${text}" for flag -hist: a time is wanted, such as 12h or 7d, or a whole number of revisions`,
    );
  }
  const seconds = Math.round(ms / 1000);
  const { historySecondsMax: most, historySecondsMin: least } = limits;
  if (seconds < least || seconds > most) {
    throw refuse(`-hist ${text}: must be from ${least}s to ${most / 86_400}d`);
  }
  const historyRevisions = limits.historyRevisionsMax;
  return { historyRevisions, historySeconds: seconds, eventSeconds: seconds };
}

const countOf = (flags: ParsedFlags, name: 'min-voters' | 'clients-per-ip', most: number): number =>
  countIn(name, textOf(flags, name), most);

function countIn(name: string, text: string, most: number): number {
  if (!/^[+-]?[0-9]+$/.test(text)) {
    throw badFlag(`invalid value "${text}" for flag -${name}: a whole number is wanted`);
  }
  const count = Number(text);
  if (count >= 1 && count <= most) return count;
  throw refuse(`-${name} ${text}: must be from 1 to ${most}`);
}

/** As people type sizes: a unit is 1024 times the one before, with "i" and "B" or without. */
function bytesIn(name: string, text: string, most: number): number {
  const [, number, unit = ''] = /^([0-9]+(?:\.[0-9]+)?) ?(?:([KMGT])i?)?B?$/i.exec(text) ?? [];
  if (number === undefined) {
    throw badFlag(
      `invalid value "${text}" for flag -${name}: a size is wanted, such as 512M or 1G`,
    );
  }
  const bytes = Math.round(Number(number) * 1024 ** ' KMGT'.indexOf(unit.toUpperCase() || ' '));
  if (bytes <= most) return bytes;
  throw refuse(`-${name} ${text}: must be at most ${most / 1024 ** 4}T`);
}

function quotaOf(flags: ParsedFlags): Pick<DaemonOptions, 'quotaBytes'> {
  const text = lastGiven(flags, 'quota');
  if (text === null) return {};
  const quotaBytes = bytesIn('quota', text, limits.quotaBytesMax);
  if (quotaBytes >= limits.quotaBytesMin) return { quotaBytes };
  throw refuse(`-quota ${text}: must be at least 1M; a size without a unit counts bytes`);
}

function clusterNameOf(text: string): string {
  if (isClusterName(text)) return text;
  throw refuse(
    `-c "${text}": a cluster's name is 1 to 255 letters, digits and characters of ".-_:@+=~,"`,
  );
}

function listenAddress(text: string): string {
  const address = parseListenAddress(text);
  if (address === null) throw refuse(`-l "${text}": an address to listen on is HOST or HOST:PORT`);
  return address;
}

/** Any word Go takes for a boolean means no web view at all, `true` as well. */
function webAddress(text: string): string | null {
  if (parseGoBoolean(text) !== null) return null;
  const address = parseListenAddress(text, defaultWebPort);
  if (address === null)
    throw refuse(`-w "${text}": use HOST or HOST:PORT, or false for no web view`);
  return address;
}

function attachAddresses(flags: ParsedFlags): string[] {
  const given = flags.given.filter(([name]) => name === 'a').flatMap(([, list]) => list.split(','));
  const addresses = given.map((text) => {
    const address = parseAddress(text);
    if (address === null)
      throw refuse(`-a "${text}": an address to attach to is HOST or HOST:PORT`);
    return address;
  });
  return [...new Set(addresses)];
}

/** Every value of a flag that takes a list, or is given more than once. */
const listOf = (flags: ParsedFlags, name: string): readonly string[] =>
  flags.given
    .filter(([given]) => given === name)
    .flatMap(([, list]) => list.split(','))
    .map((text) => text.trim().toLowerCase());

function auditOf(flags: ParsedFlags): Pick<DaemonOptions, 'audit'> {
  const audit = allGiven(flags, 'audit');
  for (const text of audit) {
    if (compileGlob(text) !== null) continue;
    throw refuse(`-audit "${text}": a path or glob is wanted, such as '/config/**'`);
  }
  if (audit.length > limits.auditGlobsMax) {
    throw refuse(`-audit was given ${audit.length} times: at most ${limits.auditGlobsMax}`);
  }
  return audit.length === 0 ? {} : { audit };
}

function originsOf(flags: ParsedFlags): readonly string[] {
  return listOf(flags, 'origin').map((text) => {
    if (isOrigin(text)) return text;
    throw refuse(`-origin "${text}": a scheme and a host are wanted, such as https://app.example`);
  });
}

function hostsOf(flags: ParsedFlags): readonly string[] {
  return listOf(flags, 'host').map((text) => {
    if (isHostName(text)) return text;
    throw refuse(`-host "${text}": a name without a port is wanted, such as config.example`);
  });
}

/** Sorted, in small letters: whoever was given the same list in whatever order has the same. */
function seedAddresses(flags: ParsedFlags): string[] {
  const given = flags.given.filter(([name]) => name === 'seed').map(([, list]) => list);
  const addresses = given
    .flatMap((list) => list.split(','))
    .map((text) => {
      const address = parseSharedAddress(text.toLowerCase());
      if (address === null) {
        throw refuse(
          `-seed "${text}": a list of HOST or HOST:PORT is wanted, as others reach them`,
        );
      }
      return address;
    });
  const seeds = [...new Set(addresses)].sort();
  if (seeds.length > limits.votersMax) {
    throw refuse(`-seed with ${seeds.length} addresses: at most ${limits.votersMax}`);
  }
  return seeds;
}

function checkAdvertised(text: string): void {
  if (parseSharedAddress(text) !== null) return;
  throw refuse(
    `-advertise "${text}": HOST or HOST:PORT is wanted, under which others reach this node`,
  );
}

function bootUriOf(flags: ParsedFlags, env: Environment): string | null {
  const flag = lastGiven(flags, 'b');
  const text = flag ?? variable(env, 'DOOZER_BOOT_URI') ?? '';
  if (text === '') return null;
  const uri = parseUri(text);
  if (uri.kind === 'uri') return text;
  throw refuse(`${flag === null ? 'DOOZER_BOOT_URI' : '-b'}: invalid uri: ${uri.reason}`);
}

function dataFolderOf(given: string | null, clusterName: string, listen: string): string | null {
  if (given === 'none') return null;
  if (given === '') throw refuse('-data "": name a folder, or "none" to keep nothing');
  const place = listen.replace(/^\[(.*)\]/, '$1').replace(/:([0-9]+)$/, '-$1');
  return given ?? `./${clusterName}.doozer/${place}`;
}

function secretsOf(env: Environment): DaemonOptions['secrets'] {
  const rw = variable(env, 'DOOZER_RWSECRET') ?? '';
  const ro = variable(env, 'DOOZER_ROSECRET') ?? '';
  if (ro !== '' && rw === '') {
    throw refuse(
      'DOOZER_ROSECRET without DOOZER_RWSECRET would let everyone write: set both, or neither',
    );
  }
  const oldRw = oldSecretOf(env, 'DOOZER_RWSECRET', rw);
  const oldRo = oldSecretOf(env, 'DOOZER_ROSECRET', ro);
  if (oldRw !== '' && oldRw === ro) {
    throw refuse(
      'DOOZER_RWSECRET_OLD is the same as DOOZER_ROSECRET, and one secret cannot have both rights: take another DOOZER_ROSECRET',
    );
  }
  return { rw, ro, ...(oldRw && { oldRw }), ...(oldRo && { oldRo }) };
}

/** What the secret called `name` replaces; empty: nothing. */
function oldSecretOf(env: Environment, name: string, secret: string): string {
  const old = variable(env, `${name}_OLD`) ?? '';
  if (old === '' || secret !== '') return old;
  throw refuse(
    `${name}_OLD is set, and ${name} is not: that is the new one, and both are needed while it is changed`,
  );
}

function logLevelOf(flags: ParsedFlags): LogLevel {
  const text = textOf(flags, 'log-level');
  const level = parseLogLevel(text);
  if (level !== null) return level;
  throw badFlag(`invalid value "${text}" for flag -log-level: one of ${logLevels.join(', ')}`);
}

/** Relative names are taken from where the process was started. */
function tlsOf(flags: ParsedFlags): DaemonOptions['tls'] {
  const [certFile, keyFile, caFile] = ['tlscert', 'tlskey', 'tlsca'].map((name) => {
    const file = lastGiven(flags, name);
    if (file === '') throw refuse(`-${name} "": name a file`);
    return file;
  });
  const clientsCertified = isOn(flags, 'tlsclients');
  if ((certFile ?? null) === null && (keyFile ?? null) === null) {
    if ((caFile ?? null) !== null) throw refuse('-tlsca needs -tlscert and -tlskey');
    if (clientsCertified) throw refuse('-tlsclients needs -tlscert, -tlskey and -tlsca');
    return null;
  }
  if (typeof certFile !== 'string' || typeof keyFile !== 'string') {
    throw refuse('-tlscert and -tlskey: need both, or neither');
  }
  if (typeof caFile === 'string') return { certFile, keyFile, caFile, clientsCertified };
  if (clientsCertified) throw refuse('-tlsclients needs -tlsca, which signs their certificates');
  return { certFile, keyFile, clientsCertified };
}
