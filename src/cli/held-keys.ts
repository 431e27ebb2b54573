const namesMax = 5;

/**
 * Returns the line that tells the operator how to resume the held key spaces, or no line if there
 * are none.
 */
export function describeHeldSpaces(spaces: readonly string[]): string[] {
  if (spaces.length === 0) return [];
  const more = spaces.length > namesMax ? ` and ${spaces.length - namesMax} more` : '';
  const names = `${spaces.slice(0, namesMax).join(', ')}${more}`;
  return [
    `none are issued from ${names} until you set a starting point: doozer keys -begin N SPACE`,
  ];
}
