// The text syntax of transactions, and the positions in its error messages.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { quote, unquote } from '../../../src/base/display/quoted.ts';
import { utf8 } from '../../../src/base/index.ts';
import { parseTransaction } from '../../../src/cli/doozer/txn/txn-text.ts';
import * as library from '../../../src/client/connect/index.ts';

const { count, create, del, get, put, when } = library;
const read = (...lines: string[]) => parseTransaction(lines.join('\n'), library);

describe('transaction syntax', () => {
  it('parses comparisons and both branches', () => {
    const text = [
      '# the first line',
      'created /a = 0',
      'changed /a < +41   # not later',
      'value /a != "te xt\\n\\xff"',
      'exists /a',
      'absent /b',
      'lease /a = 7',
      'lease /a != 0',
      '',
      'then',
      '\tset /a "x"',
      'set /a 5 "" lease 12',
      'del /a',
      'del /a 0',
      'get /a',
      'create /q/ "x" lease 3',
      'count /n +1',
      'count /n -2',
      'else',
      'get /b\r',
    ];
    expect(read(...text)).toEqual({
      compares: [
        when.created('/a', '=', 0),
        when.changed('/a', '<', 41),
        when.value('/a', '!=', Buffer.concat([utf8('te xt\n'), Uint8Array.of(255)])),
        when.exists('/a'),
        when.absent('/b'),
        when.lease('/a', '=', 7),
        when.lease('/a', '!=', null),
      ],
      ifTrue: [
        put('/a', Buffer.from('x')),
        put('/a', Buffer.from(''), { unchangedSince: 5, lease: 12 }),
        del('/a'),
        del('/a', { unchangedSince: 0 }),
        get('/a'),
        create('/q/', Buffer.from('x'), { lease: 3 }),
        count('/n', 1),
        count('/n', -2),
      ],
      ifFalse: [get('/b')],
    });
  });

  it('allows empty comparisons and branches', () => {
    expect(read('then')).toEqual({ compares: [], ifTrue: [], ifFalse: [] });
    expect(read('then\rget /a\r').ifTrue).toEqual([get('/a')]);
    expect(read('then', 'else', 'get /a').ifFalse).toEqual([get('/a')]);
  });

  it('accepts Unicode whitespace between tokens', () => {
    const blanks = '\u00a0\ufeff\u200b\u2003\u3000\v\u0085';
    const text = `exists${blanks}/a\n${blanks}\nthen${blanks}\nset /a${blanks}"x${blanks}"${blanks}`;
    expect(read(text)).toMatchObject({ ifTrue: [put('/a', Buffer.from(`x${blanks}`))] });
  });

  it.each([
    [['then', 'set /a \u201cx\u201d'], 'line 2, column 8: \u201c is a typographic quote; use "'],
    [['then', 'set /a "x\u201d'], 'line 2, column 10: \u201d is a typographic quote; use "'],
    [['exists a', 'then'], 'line 1, column 8: invalid path a: paths begin with a slash'],
    [['exists', 'then'], 'line 1, column 7: expected a path'],
    [['exists /a /b', 'then'], 'line 1, column 11: expected the end of the line'],
    [['exits /a', 'then'], 'line 1, column 1: unknown comparison "exits"'],
    [['created /a == 0', 'then'], 'line 1, column 12: expected one of = != < >, not =='],
    [['created /a = x', 'then'], 'line 1, column 14: a revision must be an integer, not x'],
    [['value /a = x', 'then'], 'line 1, column 12: expected a quoted string, not x'],
    [['lease /a < 1', 'then'], 'line 1, column 10: leases can only be compared with = or !='],
    [['# only this'], 'line 1, column 1: missing "then" line'],
    [['exists /a', 'then', '', 'sett /a "x"'], 'line 4, column 1: unknown operation "sett"'],
    [['then', 'set /a x "y"'], 'line 2, column 8: a guard must be an integer, not x'],
    [['then', 'set /a "x'], 'line 2, column 10: the closing quote is missing'],
    [['then', 'set /a "x\\q"'], 'line 2, column 10: a backslash must be followed by'],
    [['then', 'set /a "x" lease'], 'line 2, column 17: expected a lease'],
    [['then', 'set /a "x" lease 0'], 'line 2, column 18: a lease must be positive'],
    [
      ['then', 'set /a "x" for ever'],
      'line 2, column 12: only "lease ID" or "ttl DURATION" may follow',
    ],
    [['then', 'count /n'], 'line 2, column 9: expected a difference'],
    [['then', 'then'], 'line 2, column 1: unexpected "then"'],
    [['else'], 'line 1, column 1: unexpected "else"'],
    [['then', 'else', 'else'], 'line 3, column 1: unexpected "else"'],
  ])('reports the position of the error in %j', (lines, expected) => {
    expect(() => read(...lines)).toThrow(expected);
  });
});

describe('quoted byte strings', () => {
  it('round-trip any bytes on a single line', async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.uint8Array(), fc.string().map(utf8)), (bytes) => {
        const text = quote(bytes);
        expect(text).not.toMatch(/[\n\r]/);
        const back = unquote(text, 0);
        if (back.kind === 'wrong') expect.fail(back.reason);
        expect([...back.bytes]).toEqual([...bytes]);
        expect(back.endOffset).toBe(text.length);
      }),
    );
  });

  it('keep valid UTF-8 text unescaped', () => {
    expect(quote(utf8('grün "a\\b"\n'))).toBe('"grün \\"a\\\\b\\"\\n"');
    expect(quote(Uint8Array.of(97, 0, 255))).toBe('"a\\x00\\xff"');
  });
});
