// Reads the value that a `catch` clause received, which can be of any type.

/** Also recognises errors of another realm. Under jest, those include all errors from Node itself. */
const isError = (value: unknown): value is Error =>
  value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';

/** Returns the message of an error, or any other value as a string. */
export const errorMessage = (error: unknown): string =>
  isError(error) ? error.message : String(error);

/** Returns the `code` of an error, such as `ENOENT`, or an empty string if it has none. */
export const errorCodeOf = (error: unknown): string =>
  isError(error) && 'code' in error && typeof error.code === 'string' ? error.code : '';
