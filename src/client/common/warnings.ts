// Reports programming mistakes that must not fail the call. The state is global because functions
// such as `put` belong to no client.

type WarningHandler = (text: string) => void;

/** Property names can come from data, so the number of distinct warnings needs a bound. */
const warningsMax = 100;

const reported = new Set<string>();
let handler: WarningHandler | null = null;

/** Sets the function that receives the warnings, and returns the previous one. */
export function setWarningHandler(next: WarningHandler | null): WarningHandler | null {
  const previous = handler;
  handler = next;
  reported.clear();
  return previous;
}

/** Reports each distinct message once. */
export function warn(text: string): void {
  if (handler === null || reported.has(text) || reported.size >= warningsMax) return;
  reported.add(text);
  handler(text);
}

/** Reports a message that must not be dropped, because the user needs it to recover data. */
export function warnEachTime(text: string): void {
  handler?.(text);
}
