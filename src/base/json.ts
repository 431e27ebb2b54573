import { limits } from './limits.ts';

/** Returns true for a JSON object, which excludes `null` and arrays. */
export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The error message for JSON that `isTooDeep` rejects. */
export const jsonTooDeepMessage = `it is nested more than ${limits.jsonDepthMax} levels deep`;

/**
 * Returns true if the JSON in `text` nests deeper than `limits.jsonDepthMax`. `JSON.parse` accepts
 * any depth, but `JSON.stringify` and `String` overflow the stack on the result.
 */
export function isTooDeep(text: string): boolean {
  let depth = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i++) {
    const char = text[i];
    if (isInString) {
      if (char === '\\') i++;
      else if (char === '"') isInString = false;
    } else if (char === '"') isInString = true;
    else if (char === ']' || char === '}') depth--;
    else if ((char === '[' || char === '{') && ++depth > limits.jsonDepthMax) return true;
  }
  return false;
}

/** Returns the object in `text`, or `null` if it is not JSON, not an object, or nested too deeply. */
export function parseRecord(text: string): Readonly<Record<string, unknown>> | null {
  if (isTooDeep(text)) return null;
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? value : null;
  } catch {
    return null;
  }
}
