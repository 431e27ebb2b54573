type Part = { readonly kind: string; readonly path?: string; readonly body?: Uint8Array };

/**
 * Returns the write among a transaction's compares and operations, if no other one has a body. Such a transaction
 * is exempt from `limits.transactionBytesMax`, so that a file of any size can be written on a condition.
 */
export function findSoleWrite(parts: readonly Part[]): Part | null {
  const [first, second] = parts.filter(({ body }) => body !== undefined);
  return first === undefined || second !== undefined || first.kind === 'value' ? null : first;
}
