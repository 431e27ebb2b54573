// Maps relative paths to variable names and back, for `.env` files and `doozer run --env-from`.

/** Two underscores between other characters separate a directory from the names in it. */
export const toRelativePath = (variable: string): string =>
  variable.replace(/(?<=[^_])__(?=[^_])/g, '/');

/** Returns `null` if the name is invalid or would not map back, so no two paths share a name. */
export function toVariableName(path: string): string | null {
  const variable = path.replaceAll('/', '__');
  return /^[\w.-]+$/.test(variable) && toRelativePath(variable) === path ? variable : null;
}
