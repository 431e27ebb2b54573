/**
 * A decoded header. It is validated once, when it is created, because a single byte of a later
 * request can refer to it again.
 */
export type HeaderField = {
  readonly name: string;
  readonly value: string;
  /** The size that counts against the dynamic table and the limit on headers. */
  readonly size: number;
  readonly hasValidName: boolean;
  readonly isValid: boolean;
};

const fieldOverheadBytes = 32;
const validName = /^:?[!-9;-@[-~]+$/;
const invalidValue = /[\0\r\n]|^[ \t]|[ \t]$/;
const connectionHeaders = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);

/** Creates a field. Pass `hasValidName` if the name comes from another field. */
export function createField(
  name: string,
  value: string,
  hasValidName = validName.test(name) && !connectionHeaders.has(name),
): HeaderField {
  const size = name.length + value.length + fieldOverheadBytes;
  return { name, value, size, hasValidName, isValid: hasValidName && isValidValue(name, value) };
}

function isValidValue(name: string, value: string): boolean {
  // etcd's Go client 3.5.0 sends an invalid authority, and gRPC does not use it.
  if (name === ':authority') return true;
  return name === 'te' ? value.toLowerCase() === 'trailers' : !invalidValue.test(value);
}
