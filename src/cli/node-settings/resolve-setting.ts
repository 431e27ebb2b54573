// Interprets the paths in the settings of `doozerd`, and the words that turn a feature off.
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { showFileName } from '../../base/index.ts';
import type { Terminal } from '../kit/terminal.ts';
import { isPathSetting, type SettingSpec } from './names.ts';
import { badUsageError, describeSetting, type Setting } from './setting.ts';

const optionalFeatures = ['backup', 'etcd'];

/**
 * Returns the setting with its path resolved, or `null` if it turns its feature off. A path in the
 * configuration file is relative to that file, so that the working directory does not matter.
 *
 * If a directory named `~` or `false` exists, it takes precedence, because a node of an earlier
 * release may have stored its data there.
 */
export function resolveSetting(
  spec: Pick<SettingSpec, 'name' | 'valuePlaceholder'>,
  setting: Setting,
  { env, printError }: Pick<Terminal, 'env' | 'printError'>,
): Setting | null {
  const text = setting.values.at(-1) ?? '';
  const isOff = optionalFeatures.includes(spec.name) && /^(false|no|off|none)$/i.test(text);
  if (!isPathSetting(spec, text)) return isOff ? null : setting;
  const literal =
    setting.configDirectory === undefined ? text : resolve(setting.configDirectory, text);
  const withPath = (path: string): Setting => ({
    ...setting,
    values: [path],
    unresolvedValues: [text],
  });
  // Replace the value itself, so that no later message can show it.
  if (spec.valuePlaceholder === 'file' && showFileName(text) !== text && !existsSync(literal))
    return { ...setting, values: [showFileName(text)] };
  if (!isOff && !text.startsWith('~')) return withPath(literal);
  const label = describeSetting(setting);
  if (existsSync(literal)) {
    printError(
      `doozerd: warning: ${label} is taken literally, because "${resolve(literal)}" exists; write that full path to keep using it`,
    );
    return withPath(literal);
  }
  if (isOff) return null;
  if (/^~($|[/\\])/.test(text)) return withPath(join(env['HOME'] || homedir(), text.slice(1)));
  throw badUsageError(`${label}: cannot expand "${text}"; write the full path`);
}
