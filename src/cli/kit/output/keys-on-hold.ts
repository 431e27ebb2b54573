const namesMax = 5;

/**
 * Returns a report line that explains how to resume the key spaces that are suspended ("held")
 * after a restore, or no line if there are none.
 */
export function describeSpacesOnHold(spaces: readonly string[]): string[] {
  if (spaces.length === 0) return [];
  const more = spaces.length > namesMax ? ` and ${spaces.length - namesMax} more` : '';
  const names = `${spaces.slice(0, namesMax).join(', ')}${more}`;
  return [
    `none are issued from ${names} until you set a starting point: doozer keys --begin N SPACE`,
  ];
}
