// Collects the settings of `doozerd` from its flags, its variables and its configuration file.
import { createReadStream } from 'node:fs';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { decodeTextFile, formatByteSize, limits, showFileName } from '../../base/index.ts';
import { readEnvVariable } from '../../client/discovery/index.ts';
import { optionEntries } from '../../server/daemon/config/index.ts';
import { allGiven, type GivenOptions, lastGiven } from '../kit/arguments/command-line.ts';
import type { Terminal } from '../kit/terminal.ts';
import { nearestSetting, type SettingSpec, settingSpecs, variableName } from './names.ts';
import { resolveSetting } from './resolve-setting.ts';
import {
  backupOffName,
  badUsageError,
  describeSetting,
  type Setting,
  type Settings,
  unusableOptionError,
} from './setting.ts';
import { adaptFileToReplica, warnIfAuthorityIsPublic } from './shared-file.ts';
import { checkUnknownVariables } from './unknown-variables.ts';

type Environment = Terminal['env'];

/**
 * Returns each setting from the first source that has it, with secrets read from their files. With
 * `only`, other settings are omitted.
 *
 * @throws CliError
 */
export async function loadSettings(
  flags: GivenOptions,
  terminal: Pick<Terminal, 'env' | 'printError'>,
  only?: readonly string[],
): Promise<Settings> {
  const { env } = terminal;
  if (only === undefined) rejectRemovedVariables(env);
  rejectEmptySecrets(env, only);
  const file = lastGiven(flags, 'config') ?? readEnvVariable(env, variableName('config'))?.trim();
  const sources = [
    fromFlags(flags),
    fromVariables(env, 'variable'),
    fromVariables(env, 'original-variable'),
    file === undefined ? new Map<string, Setting>() : await fromFile(file),
  ];
  const settings = new Map<string, Setting>();
  for (const spec of [
    ...settingSpecs,
    { name: 'fill', valuePlaceholder: 'time', secret: undefined },
  ]) {
    const { name, secret } = spec;
    // `readSecret` reads the file of a secret.
    if (only?.includes(name) === false || name.endsWith('-file')) continue;
    for (const source of sources) {
      const given =
        secret === undefined ? source.get(name) : await readSecret(source, spec, terminal);
      if (given === undefined) continue;
      const setting = resolveSetting(spec, given, terminal);
      if (setting !== null) settings.set(name, setting);
      else if (name === 'backup') settings.set(backupOffName, given);
      break;
    }
  }
  if (settings.has(backupOffName))
    for (const name of ['backup-key', 'backup-secret']) settings.delete(name);
  adaptFileToReplica(settings);
  warnIfAuthorityIsPublic(settings, file, terminal);
  reportRepeatedFlags(flags, terminal);
  // A script may pass its own variable to --config too.
  const config: Setting = { source: 'flag', name: '--config', values: [file ?? ''] };
  checkUnknownVariables(new Map(settings).set('config', config), terminal, only);
  return settings;
}

/** Ignoring such a variable would lock out the clients that still use the previous secret. */
function rejectRemovedVariables(env: Environment): void {
  for (const [, { flag, removedVariable: name }] of optionEntries) {
    if (name !== undefined && readEnvVariable(env, name))
      throw badUsageError(`unknown variable ${name}; rename it to ${variableName(flag)}`);
  }
}

/**
 * Such a variable usually comes from another one that is not set. An old secret is exempt, because it is
 * absent except during a rotation, and its absence opens nothing.
 */
function rejectEmptySecrets(env: Environment, only: readonly string[] | undefined): void {
  for (const { name, secret, variable } of settingSpecs) {
    if (secret !== 'whole' || name.startsWith('old-') || only?.includes(name) === false) continue;
    for (const each of [variableName(name), variableName(`${name}-file`), variable ?? []].flat()) {
      if (env[each] !== undefined && !readEnvVariable(env, each)?.trim())
        throw badUsageError(`${each} is set but empty; give it a value, or unset it`);
    }
  }
}

function fromFlags(flags: GivenOptions): Settings {
  return new Map(
    flags.map(([name]) => [
      name,
      { source: 'flag', name: `--${name}`, values: allGiven(flags, name) },
    ]),
  );
}

/** Only warns, because a script may override its own defaults by repeating a flag. */
function reportRepeatedFlags(
  flags: GivenOptions,
  { printError }: Pick<Terminal, 'printError'>,
): void {
  for (const name of [
    'config',
    ...settingSpecs.filter(({ isList }) => !isList).map((spec) => spec.name),
  ]) {
    const values = allGiven(flags, name);
    if (new Set(values).size < 2) continue;
    const maySayValue = name !== 'boot-uri' && !/-(?:file|key)$/.test(name);
    const last = maySayValue ? `, "${values.at(-1)}",` : '';
    printError(`doozerd: warning: --${name} takes one value, so only the last${last} applies`);
  }
}

function fromVariables(env: Environment, source: 'variable' | 'original-variable'): Settings {
  const settings = new Map<string, Setting>();
  for (const spec of settingSpecs) {
    const name = source === 'variable' ? variableName(spec.name) : spec.variable;
    if (name === undefined) continue;
    const text = readEnvVariable(env, name);
    const value = spec.secret === undefined ? text?.trim() : text;
    if (value?.trim()) settings.set(spec.name, { source, name, values: [value] });
  }
  return settings;
}

async function fromFile(file: string): Promise<Settings> {
  const text = await readText(file, 'the configuration file');
  // Imported lazily, because the parsers would slow down every start.
  const { parseConfigFile } = await import('./config-file.ts');
  const parsed = parseConfigFile(text, /\.jsonc?$/i.test(file) ? 'json' : 'yaml');
  const fail = (line: number, reason: string) => badUsageError(`${file}, line ${line}: ${reason}`);
  if (parsed.kind === 'invalid') throw fail(parsed.line, parsed.reason);
  const settings = new Map<string, Setting>();
  for (const { key, line, value } of parsed.entries) {
    const spec = settingSpecs.find(({ name }) => name === key);
    if (spec === undefined) {
      const near = nearestSetting(key);
      const hint = near === null || near === 'config' ? '' : `; did you mean "${near}"?`;
      // A key such as "secret=VALUE" must not be printed in full.
      throw fail(line, `unknown key "${key.replace(/([:=]).*/s, '$1...')}"${hint}`);
    }
    const earlier = settings.get(key);
    if (earlier !== undefined) throw fail(line, `"${key}" is already set (${earlier.fileAndLine})`);
    if (value === null || value === '')
      throw fail(line, `"${key}" has no value; give it one, or remove the key`);
    if (value === undefined || (typeof value !== 'string' && spec.isList !== true)) {
      const expected = spec.isList === true ? 'a value or a list of values' : 'a single value';
      throw fail(line, `"${key}" must be ${expected}`);
    }
    const [, swallowed] = (spec.isMultiline && /^\s*([a-z][a-z-]*):/m.exec(String(value))) || [];
    if (swallowed !== undefined)
      throw fail(
        line,
        `"${swallowed}" is indented, and so is part of "${key}"; remove the indentation`,
      );
    const place = `${file}, line ${line}`;
    const values = [value].flat();
    settings.set(key, {
      source: 'file',
      name: key,
      fileAndLine: place,
      configDirectory: dirname(file),
      values,
    });
  }
  return settings;
}

async function readSecret(
  source: Settings,
  { isMultiline = false, name }: Pick<SettingSpec, 'isMultiline' | 'name'>,
  terminal: Pick<Terminal, 'env' | 'printError'>,
): Promise<Setting | undefined> {
  const [direct, file] = [source.get(name), source.get(`${name}-file`)];
  if (file === undefined) return direct;
  const label = describeSetting(file);
  if (direct !== undefined)
    throw unusableOptionError(
      `${describeSetting(direct)} cannot be combined with ${label}: remove one`,
    );
  const path =
    resolveSetting({ name, valuePlaceholder: 'file' }, file, terminal)?.values.at(-1) ?? '';
  const secret = (await readText(path, `the file of ${label}`)).trim();
  if (secret !== '' && (isMultiline || !secret.includes('\n')))
    return { ...file, values: [secret] };
  const problem = secret === '' ? 'is empty' : 'has several lines';
  throw unusableOptionError(
    `${label}: "${path}" ${problem}; it must contain the value${isMultiline ? '' : ' on one line'}`,
  );
}

export async function readText(path: string, what: string): Promise<string> {
  const max = limits.configFileBytesMax;
  let bytes: Uint8Array;
  try {
    bytes = await buffer(createReadStream(path, { end: max }));
  } catch (error) {
    const shown = showFileName(path);
    const reason = (error as Error).message.replace(/, \w+ '.*/s, '');
    throw unusableOptionError(`cannot read ${what}, "${shown}": ${reason}`);
  }
  if (bytes.length > max)
    throw unusableOptionError(`${what}, "${path}", is larger than ${formatByteSize(max)}`);
  const decoded = decodeTextFile(bytes);
  if (decoded.kind === 'text') return decoded.text;
  throw badUsageError(`${path}, line ${decoded.line}: ${decoded.reason}`);
}
