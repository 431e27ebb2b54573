import { errorMessage, isRecord, limits } from '../../base/index.ts';
import { maskSecretsInReason } from '../../core/secrets/index.ts';

/** Ends a chain of causes that is circular. */
const causesMax = 16;
const separator = '; caused by ';

/**
 * Returns the text that a job reports and stores for a thrown value: its message, the innermost message, and
 * the innermost code. Whoever may read the job sees it.
 */
export function describeFailure(error: unknown): string {
  const { code, messages } = readChain(error);
  const innermost = messages.at(-1) ?? 'an error without a message';
  const [outermost = innermost] = messages;
  const parts = outermost.includes(innermost) ? [outermost] : [outermost, innermost];
  const suffix = parts.some((part) => part.includes(code)) ? '' : ` (${code})`;
  const roomLength = limits.jobErrorLengthMax - suffix.length - separator.length;
  const partLength = Math.floor(roomLength / parts.length);
  const text = parts.map((part) => maskSecretsInReason(part, partLength)).join(separator);
  return (text + suffix).toWellFormed();
}

function readChain(error: unknown): { readonly code: string; readonly messages: string[] } {
  const messages: string[] = [];
  let code = '';
  try {
    let link = error;
    for (let depth = 0; depth < causesMax; depth++) {
      const message = readMessage(link);
      if (message !== '') messages.push(message);
      if (!isRecord(link)) break;
      const { cause, code: ownCode, errors } = link;
      const isCode = typeof ownCode === 'string' || typeof ownCode === 'number';
      if (isCode && /^[\w.-]{1,64}$/.test(String(ownCode))) code = String(ownCode);
      link = cause ?? (Array.isArray(errors) ? errors[0] : undefined);
      if (link === undefined) break;
    }
  } catch {
    // A getter has thrown, or a plain object is circular.
    if (messages.length === 0) messages.push('an unprintable value was thrown');
  }
  return { code, messages };
}

function readMessage(link: unknown): string {
  if (typeof link !== 'object' || link === null) return errorMessage(link);
  if ('message' in link && typeof link.message === 'string') return link.message;
  const json = JSON.stringify(link);
  // An object such as a `Response` has no properties of its own.
  return json === '{}' ? `a thrown ${link.constructor?.name ?? 'object'}` : json;
}
