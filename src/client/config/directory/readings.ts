// The values that a file's body may stand for. `doozer import` stores every value as it was written.
import { decodeText } from '../../../base/index.ts';

const booleanByWord: ReadonlyMap<string, boolean> = new Map([
  ...['true', 'yes', 'on', '1'].map((word) => [word, true] as const),
  ...['false', 'no', 'off', '0'].map((word) => [word, false] as const),
]);

/** The numbers of JSON and YAML 1.2. */
const numberPattern = /^(?:[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|0x[\da-f]+|0o[0-7]+)$/;

/** The start of a string, list or object in JSON. An exception for each other file would be slow. */
const jsonPattern = /^\s*["[{]/;

/** Each update of a directory needs the readings of all its files, of which few have changed. */
const readingsByBody = new WeakMap<Uint8Array, readonly unknown[]>();

/** Returns the readings in the order in which to try them. Text is usually first, so that digits can stay a string. */
export function listReadings(body: Uint8Array): readonly unknown[] {
  const known = readingsByBody.get(body);
  if (known !== undefined) return known;
  const readings = parseReadings(body);
  // A schema or a program may change an object.
  if (readings.every((one) => typeof one !== 'object' || one === null))
    readingsByBody.set(body, readings);
  return readings;
}

function parseReadings(body: Uint8Array): unknown[] {
  const text = decodeText(body);
  if (text === null) return [body];
  const word = text.trim().toLowerCase();
  // Otherwise a nullable string could never be null.
  if (text === 'null') return [null, text];
  // Otherwise a boolean that may also be a string would be the truthy "false".
  const readings: unknown[] =
    word === 'true' || word === 'false' ? [word === 'true', text] : [text];
  if (numberPattern.test(word)) readings.push(...listNumbers(word));
  else if (jsonPattern.test(text)) readings.push(...parseJsonOrNothing(text));
  if (booleanByWord.has(word)) readings.push(booleanByWord.get(word));
  if (['', '~', 'null'].includes(word)) readings.push(null, undefined);
  return [...new Set([...readings, text.trim()])];
}

function listNumbers(word: string): (number | bigint)[] {
  const number = Number(word);
  if (!/^(?:[+-]?\d+|0[xo].+)$/.test(word)) return [number];
  // A larger integer would be rounded silently.
  return Number.isSafeInteger(number)
    ? [number, BigInt(word)]
    : word.length < 100
      ? [BigInt(word)]
      : [];
}

function parseJsonOrNothing(text: string): unknown[] {
  try {
    return [JSON.parse(text)];
  } catch {
    return [];
  }
}
