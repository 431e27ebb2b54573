import { CliError } from '../kit/output/cli-error.ts';

/** The value of an option as the user wrote it, and where. */
export type Setting = {
  /** All the items of a list. Otherwise the last value applies. */
  readonly values: readonly string[];
  /** The value as it was written, if `values` contains the path that it stands for. */
  readonly unresolvedValues?: readonly string[];
  readonly source: 'flag' | 'variable' | 'original-variable' | 'file';
  /** The flag, variable or key. */
  readonly name: string;
  /** The file and line of a key. */
  readonly fileAndLine?: string;
  /** The directory of that file. */
  readonly configDirectory?: string;
};

/** The settings that were given, by the long names of their flags. */
export type Settings = ReadonlyMap<string, Setting>;

/** The name under which `Settings` has a value of `backup` that turns it off. */
export const backupOffName = 'backup-off';

export const settingValue = (settings: Settings, name: string): string | null =>
  settings.get(name)?.values.at(-1) ?? null;

export const describeSetting = ({ name, fileAndLine: place }: Setting): string =>
  place === undefined ? name : `"${name}" (${place})`;

/** Creates the error for options that can be parsed but not used. */
export const unusableOptionError = (reason: string): CliError =>
  new CliError(`doozerd: ${reason}`, 1);

/** Creates the error for options that cannot be parsed, which exits with status 2 as in Go. */
export const badUsageError = (reason: string): CliError =>
  new CliError(`doozerd: ${reason} (see "doozerd --help")`, 2);
