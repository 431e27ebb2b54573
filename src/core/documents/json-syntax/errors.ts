const causes: Readonly<Record<string, string>> = {
  CloseBraceExpected: 'a closing "}" is missing',
  CloseBracketExpected: 'a closing "]" is missing',
  ColonExpected: 'expected ":" after the key',
  CommaExpected: 'a comma is missing before this item',
  EndOfFileExpected: 'there is more text after the end of the document',
  InvalidCharacter: 'a string contains a control character; write a tab as \\t',
  InvalidEscapeCharacter: 'a string contains an invalid escape; write a backslash as \\\\',
  InvalidNumberFormat: 'the number is incomplete; put it in double quotes',
  InvalidUnicode: '\\u needs four hexadecimal digits; write a backslash as \\\\',
  PropertyNameExpected: 'expected a key in double quotes',
  UnexpectedEndOfComment: 'a comment is not closed',
  UnexpectedEndOfString: 'a string is not closed on its line',
  ValueExpected: 'expected a value',
};

/** Explains an error of jsonc-parser, by the name of its code. Returns `null` for unexpected text. */
export function explainJsonError(text: string, code: string, offset: number): string | null {
  const first = text.charAt(offset);
  if (first === '\u00a0') return 'there is a no-break space; replace it with an ordinary space';
  if (/['\u00ab\u00bb\u2018-\u201f\u2039\u203a\uff02]/.test(first))
    return `strings need straight double quotes, not ${first}`;
  if (first === '#') return 'a comment starts with "//", not "#"';
  if (/[0-9]/.test(first) && text[offset - 1] === '0')
    return 'a number with a leading zero needs double quotes';
  return causes[code] ?? null;
}
