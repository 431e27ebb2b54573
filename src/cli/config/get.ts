import { truncateForMessage, utf8 } from '../../base/index.ts';
import { formatSettingValue } from '../../core/documents/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import {
  type FoundSetting,
  findSetting,
  parseSettingName,
  suggestSetting,
} from './setting-name.ts';
import { parseDocumentName, readStored, requireValid } from './stored-document.ts';

export const noSuchSetting = (path: string, setting: string, found: FoundSetting): CliError =>
  new CliError(
    `Error: ${path} has no setting ${truncateForMessage(setting)}${suggestSetting(found)}`,
    status.not,
  );

export async function getSetting(
  context: CommandContext,
  [given = '', setting]: readonly string[],
): Promise<void> {
  const name = parseDocumentName(given);
  const { path } = name;
  const parts = setting === undefined ? [] : parseSettingName(setting);
  const { document, revision } = requireValid(path, await readStored(context, name));
  const found = findSetting(document, parts);
  if (found.missing.length > 0) throw noSuchSetting(path, setting ?? '', found);
  const { value } = found;
  if (context.isJson) {
    return context.terminal.write(
      `{"path":${JSON.stringify(path)},"revision":${revision},"value":${formatSettingValue(value)}}\n`,
    );
  }
  const json = formatSettingValue(value, '');
  const text = json.startsWith('"') ? (JSON.parse(json) as string) : json;
  // As bytes, a value reaches a pipe unchanged.
  return context.terminal.write(utf8(`${text}\n`));
}
