// Reads the value that a `catch` clause received, which can be of any type.

/** Returns the message of an error, or any other value as a string. */
export const errorMessage = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

/** Returns the `code` of an error, such as `ENOENT`, or an empty string if it has none. */
export const errorCodeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : '';
