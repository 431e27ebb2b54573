import { describe, expect, it } from 'vitest';
import { isFlagOn, lastGiven, parseGoBoolean } from '../../../src/cli/arguments/flags.ts';

describe('parsed flags', () => {
  it('uses the last value of a repeated flag', () => {
    const flags = {
      given: [
        ['a', '1'],
        ['a', '2'],
        ['v', 'true'],
        ['v', 'false'],
      ],
    } as const;
    expect(lastGiven(flags, 'a')).toBe('2');
    expect(lastGiven(flags, 'timeout')).toBe(null);
    expect(isFlagOn(flags, 'v')).toBe(false);
    expect(isFlagOn(flags, 'h')).toBe(false);
  });

  it('accepts the same booleans as Go', () => {
    expect(['1', 't', 'T', 'TRUE', 'true', 'True'].map(parseGoBoolean)).not.toContain(false);
    expect(['0', 'f', 'F', 'FALSE', 'false', 'False'].map(parseGoBoolean)).not.toContain(true);
    expect(['', 'yes', 'tRUE', '2', '127.0.0.1:80'].map(parseGoBoolean)).toEqual(
      Array(5).fill(null),
    );
  });
});
