/** The number of names that a warning lists. */
export const listedNamesMax = 10;

/** Lists the first few of `count` names. */
export function formatNames(names: readonly string[], count = names.length): string {
  const more = count > listedNamesMax ? ` and ${count - listedNamesMax} more` : '';
  return `${names.slice(0, listedNamesMax).join(', ')}${more}`;
}
