/** Does not use `instanceof`, because polyfills and other realms have signal classes of their own. */
export function isAbortSignal(value: unknown): boolean {
  const { addEventListener, removeEventListener } = (value ?? {}) as Record<string, unknown>;
  return (
    typeof addEventListener === 'function' &&
    typeof removeEventListener === 'function' &&
    'aborted' in (value as object)
  );
}
