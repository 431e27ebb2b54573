/**
 * Throws if `options` has a key that is not in `known`. Tests are not type-checked, so a helper would
 * otherwise ignore a misspelt option. A helper that destructures its options passes only the rest.
 */
export function rejectUnknownOptions(options: object, known: readonly string[] = []): void {
  const unknown = Object.keys(options).filter((name) => !known.includes(name));
  if (unknown.length === 0) return;
  const hint = known.length > 0 ? `; the options are ${known.join(', ')}` : '';
  throw new Error(`unknown option of a test helper: ${unknown.join(', ')}${hint}`);
}
