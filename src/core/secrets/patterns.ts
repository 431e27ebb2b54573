// Finds the secrets that their own form gives away, whatever their name.
import type { Span } from './fields.ts';

/** Each match is a secret. No pattern can start again inside a failed match, which keeps them linear. */
const secretPatterns = [
  /(?<![\w-])(?:[rs]k_(?:live|test)_|whsec_|gh[oprsu]_|github_pat_|glpat-|xox[abprs]-|sk-(?:ant|proj)-)[\w-]{10}[\w-]*/g,
  // A JSON Web Token.
  /(?<![\w-])eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+/g,
  /(?<=\bBearer )[\w.~+/=-]{16}[\w.~+/=-]*/g,
  /(?<=hooks\.slack\.com\/services\/)[\w/]+/g,
  // A token as the user of a URL.
  /(?<=:\/\/)(?=[A-Za-z_-]{0,40}\d)[\w-]{20}[\w-]*(?=@)/g,
  // The secret in a doozer URI, but not the placeholders in advice.
  /(?<=[?&;]sk=)(?!SECRET\b|\*{3}(?![^\s&"'\\]))[^\s&"'\\]+/g,
  // The password in a data source name of Go's MySQL driver.
  /(?<=:)[^\s:"]+(?=@tcp\()/g,
];

function findPrivateKeys(text: string): Span[] {
  const header = /-----BEGIN [A-Z0-9 ]{0,20}PRIVATE KEY(?: BLOCK)?-----/g;
  const spans: Span[] = [];
  while (header.test(text)) {
    const footerStart = text.indexOf('-----END ', header.lastIndex);
    const end = footerStart === -1 ? text.length : footerStart;
    spans.push({ start: header.lastIndex, end });
    header.lastIndex = end;
  }
  return spans;
}

/** People rarely escape a password in a URL, so it may contain `/` and `@`, and start like a port. */
function findUrlPasswords(text: string): Span[] {
  const schemeEnds = [...text.matchAll(/:\\?\/\\?\//g)];
  return schemeEnds.flatMap((match, i) => {
    const userStart = match.index + match[0].length;
    const rest = text.slice(userStart, schemeEnds[i + 1]?.index);
    const [, user = '', tail = ''] = /^([^\s:/"[]*):([^\s"]*)/.exec(rest) ?? [];
    const length = tail.lastIndexOf('@');
    const start = userStart + user.length + 1;
    return length > 0 ? [{ start, end: start + length }] : [];
  });
}

export const findSecretPatterns = (text: string): Span[] => [
  ...findPrivateKeys(text),
  ...findUrlPasswords(text),
  ...secretPatterns.flatMap((pattern) =>
    Array.from(text.matchAll(pattern), (match) => ({
      start: match.index,
      end: match.index + match[0].length,
    })),
  ),
];
