import { errorMessage, isRecord, limits } from '../../base/index.ts';
import { maskSecretsInReason } from '../../core/secrets/index.ts';

/** Ends a chain of causes that is circular. */
const causesMax = 16;
const separator = '; caused by ';

/**
 * Returns the text that a job reports and stores for a thrown value: its message, the innermost message, and
 * the innermost code. Any client that may read the job can read the text.
 */
export function describeFailure(error: unknown): string {
  const { code, messages, name } = readChain(error);
  const innermost = messages.at(-1) ?? `${name} without a message`;
  const [outermost = innermost] = messages;
  const parts = outermost.includes(innermost) ? [outermost] : [outermost, innermost];
  const suffix = parts.some((part) => part.includes(code)) ? '' : ` (${code})`;
  const roomLength = limits.jobErrorLengthMax - suffix.length - separator.length;
  const partLength = Math.floor(roomLength / parts.length);
  const text = parts.map((part) => maskSecretsInReason(part, partLength)).join(separator);
  return (text + suffix).replaceAll(/\p{Cc}+/gu, ' ').toWellFormed();
}

type Chain = { code: string; name: string; readonly messages: string[] };

function readChain(error: unknown): Chain {
  const chain: Chain = { code: '', name: 'a value', messages: [] };
  try {
    let link = error;
    for (let depth = 0; depth < causesMax; depth++) {
      const message = readMessage(link);
      if (message !== '') chain.messages.push(message);
      if (!isRecord(link)) break;
      const { cause, code, errors, name = link.constructor?.name } = link;
      chain.name = readWord(name) ?? chain.name;
      // The number of a `DOMException` says less than its name.
      const isNamed = Reflect.get(link, Symbol.toStringTag) === 'DOMException';
      chain.code = readWord(isNamed ? name : code) ?? chain.code;
      link = cause ?? (Array.isArray(errors) ? errors[0] : null);
      if (link === undefined || link === null) break;
    }
  } catch {
    // A getter has thrown.
  }
  return chain;
}

const readWord = (value: unknown): string | null =>
  isScalar(value) && /^[\w.-]{1,64}$/.test(String(value)) ? String(value) : null;

const isScalar = (value: unknown): boolean =>
  ['string', 'number', 'bigint', 'boolean'].includes(typeof value);

/** Omits the nested objects of a plain one, which may be a whole request with its credentials. */
function readMessage(link: unknown): string {
  if (typeof link !== 'object' || link === null) return errorMessage(link);
  if ('message' in link && typeof link.message === 'string') return link.message;
  // A buffer has a property for each of its bytes.
  if (ArrayBuffer.isView(link)) return '';
  const scalars = Object.entries(link).filter(([, value]) => isScalar(value));
  // Without the quotes, only the first word of a password would be masked.
  const format = (value: unknown): string =>
    typeof value === 'string' ? JSON.stringify(value) : String(value);
  return scalars.map(([key, value]) => `${key}=${format(value)}`).join(' ');
}
