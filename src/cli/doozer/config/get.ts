import { utf8 } from '../../../base/index.ts';
import { formatSettingValue } from '../../../core/documents/index.ts';
import type { CommandContext } from '../subcommand.ts';
import { findInDirectory, parseDirectorySetting, readDirectory } from './directory.ts';
import { findSetting, noSuchSetting, parseSettingName } from './setting-name.ts';
import { readStored, requireValid } from './stored-document.ts';
import { findTarget } from './target.ts';

export async function getSetting(
  context: CommandContext,
  [given = '', setting]: readonly string[],
): Promise<undefined> {
  const target = await findTarget(context, given);
  const { format, path } = target;
  const parts =
    setting === undefined
      ? []
      : (format === null ? parseDirectorySetting : parseSettingName)(setting);
  const { document, revision } =
    target.format === null
      ? await readDirectory(context, path)
      : requireValid(path, await readStored(context, target));
  const found = (format === null ? findInDirectory : findSetting)(document, parts);
  if (found.missing.length > 0) throw noSuchSetting(path, setting ?? '', found);
  const { value } = found;
  if (context.isJson) {
    await context.terminal.write(
      `{"path":${JSON.stringify(path)},"revision":${revision},"value":${formatSettingValue(value)}}\n`,
    );
    return;
  }
  const json = formatSettingValue(value, '');
  const text = json.startsWith('"') ? (JSON.parse(json) as string) : json;
  // As bytes, a value reaches a pipe unchanged.
  await context.terminal.write(utf8(`${text}\n`));
}
