// Converts the files of `--env-from` to environment variables.
import { limits } from '../../base/index.ts';
import { toVariableName } from '../formats/env-names.ts';
import { toText } from '../formats/format.ts';

/** A directory of `--env-from` and its files by absolute path. */
export type EnvDirectory = {
  readonly path: string;
  readonly files: ReadonlyMap<string, { readonly body: Uint8Array }>;
};

/**
 * Variables that make the loader, a shell or a common runtime execute other code or trust other
 * servers. No such list is complete.
 */
const protectedName = new RegExp(
  `^(?:${[
    'PATH|HOME|SHELL|IFS|CDPATH|PS4|SHELLOPTS|BASH.*|ZDOTDIR|TMPDIR|XDG_.*|EDITOR|VISUAL|PAGER',
    'LD_.*|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES|LOCPATH|NLSPATH|HOSTALIASES',
    'NODE_(?:OPTIONS|PATH|EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED|COMPILE_CACHE)|NPM_CONFIG_.*|BUN_OPTIONS',
    'PYTHON(?:PATH|HOME|STARTUP|USERBASE|WARNINGS|BREAKPOINT|INSPECT|PLATLIBDIR|PYCACHEPREFIX)',
    'PERL(?:5OPT|5LIB|LIB|5DB)|RUBY(?:OPT|LIB)|GEM_(?:HOME|PATH)|BUNDLE_GEMFILE|LUA_.*|PHPRC|PHP_INI_SCAN_DIR',
    'CLASSPATH|JAVA_(?:HOME|OPTS|TOOL_OPTIONS)|_JAVA_OPTIONS|JDK_JAVA_OPTIONS',
    'DOTNET_STARTUP_HOOKS|CORECLR_.*|GIT_(?:SSH.*|CONFIG.*|EXEC_PATH|ASKPASS)',
    'OPENSSL_.*|SSL_CERT_(?:FILE|DIR)|(?:REQUESTS|CURL)_CA_BUNDLE|(?:HTTPS?|ALL)_PROXY',
  ].join('|')})$`,
  'i',
);

/** doozer's own variables locate the cluster and identify the program's processes. */
export const isReservedName = (name: string): boolean => name.startsWith('DOOZER_');

/** Returns why a file cannot be a variable, or `null` if it can. */
function nameProblem(name: string, allowed: readonly string[]): string | null {
  if (isReservedName(name)) return 'names that start with DOOZER_ are reserved';
  if (!protectedName.test(name) || allowed.includes(name)) return null;
  return `it controls what the program runs or trusts; to accept it, add --env-allow ${name}`;
}

/**
 * Returns the variables, or the reason why the files are unusable as a whole, and a warning for each
 * ignored file. A later directory overrides an earlier one. No message contains a value.
 */
export function toVariables(directories: readonly EnvDirectory[], allowed: readonly string[]) {
  const warnings: string[] = [];
  const result = (state: Readonly<Record<string, string>> | string) => ({ state, warnings });
  const where = directories.map(({ path }) => path).join(' and ');
  const count = directories.reduce((sum, { files }) => sum + files.size, 0);
  if (count === 0) return result(`there are no files below ${where}`);
  if (count > limits.runEnvFilesMax) {
    return result(`there are more than ${limits.runEnvFilesMax} files below ${where}`);
  }
  const chosen = new Map<string, { readonly path: string; readonly body: Uint8Array }>();
  for (const directory of directories) {
    for (const [path, { body }] of directory.files) {
      const name = toVariableName(path.slice(directory.path.length + 1));
      const problem = name === null ? invalidName : nameProblem(name, allowed);
      if (name !== null && problem === null) chosen.set(name, { path, body });
      else warnings.push(`ignoring ${path}: ${problem}`);
    }
  }
  const entries: [string, string][] = [];
  let bytes = 0;
  for (const [name, { body, path }] of chosen) {
    if (body.length > limits.runEnvValueBytesMax) {
      return result(`${path} has more than ${limits.runEnvValueBytesMax} bytes`);
    }
    bytes += name.length + body.length;
    if (bytes > limits.runEnvBytesMax) {
      return result(`the files below ${where} have more than ${limits.runEnvBytesMax} bytes`);
    }
    const value = toText(body);
    if (value === null) return result(`${path} contains a NUL byte, or is not UTF-8 text`);
    entries.push([name, value]);
  }
  return result(Object.fromEntries(entries));
}

const invalidName =
  'a name may contain only letters, digits, "_", "." and "-", and "__" must stand for "/" only';
