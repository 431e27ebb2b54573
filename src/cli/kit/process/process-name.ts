import { writeFileSync } from 'node:fs';

/**
 * Sets the process name for `killall` and `top`, on Linux only. Setting `process.title` would also
 * overwrite the arguments that `ps` shows.
 */
export function nameProcess(name: 'doozer' | 'doozerd' | 'etcd'): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // The name is only a convenience, and /proc may not be mounted.
  }
}

/**
 * Masks the `sk=` values in any URIs in `text`. Use it for everything that a user or another
 * process can see. The placeholder in advice stays, as does the backslash of a quotation mark in JSON.
 */
export const maskSecrets = (text: string): string =>
  text.replaceAll(/(sk=)(?:\\\\|(?!\\")[^&;\s"'])+/gi, (all, key: string) =>
    all === 'sk=SECRET' ? all : `${key}***`,
  );

/** An assignment that mentions a secret, or whose value is a URL with a password. */
const secretAssignment = /secret|token|pass|pwd|key|credential|auth|:\/\/[^@]*@/i;

/** Masks the secrets in a command line: those in URIs, and in the values of `--check-header`, `--env` and `--etcd-user`. */
export const maskArguments = (words: readonly string[]): string[] =>
  words.map((word, i) => {
    if (word.includes('PRIVATE KEY-----')) return word.replace(/-----BEGIN.*/s, '***');
    if (/^--?etcd-user=/.test(word) || /^--?etcd-user$/.test(words[i - 1] ?? ''))
      return word.replace(/:.*/s, ':***');
    const [envOption = ''] = /^--?env=/.exec(word) ?? [];
    const assignment = word.slice(envOption.length);
    if (
      (envOption !== '' || /^--?env$/.test(words[i - 1] ?? '')) &&
      secretAssignment.test(assignment)
    )
      return envOption + assignment.replace(/^([\w.-]*=?).*/s, '$1***');
    const [option = ''] = /^--?check-header=/.exec(word) ?? [];
    const isHeader = option !== '' || /^--?check-header$/.test(words[i - 1] ?? '');
    const header = word.slice(option.length);
    if (!isHeader || /^(?:@|host:)/i.test(header)) return maskSecrets(word);
    return `${option}${/^[\w-]+: ?/.exec(header)?.[0] ?? ''}***`;
  });

/**
 * Masks secrets in the arguments that other users see in `ps`. They are still visible from the
 * start of the process until this call, so passing them in the environment is safer.
 */
export function hideSecrets(): void {
  const shown = listShownArguments();
  if (maskArguments(shown).some((word, i) => word !== shown[i])) setCommandLine(process.argv0);
}

/** Makes `ps` and `pgrep -f` see `program` in the place of `node`, followed by the masked arguments. */
export function setCommandLine(program: string): void {
  // A title longer than the original arguments is truncated, and a shorter one wipes the remainder.
  process.title = [program, ...maskArguments(listShownArguments())].join(' ');
}

const listShownArguments = (): string[] => [...process.execArgv, ...process.argv.slice(1)];
