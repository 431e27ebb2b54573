import { parsePath } from '../../../core/paths/index.ts';
import {
  checkServiceName,
  parseInstance,
  parseServicePath,
  parseWeight,
  servicesDirectory,
} from '../../../core/services/index.ts';
import { Problem } from './problem.ts';

/**
 * Validates a leased file under /service as a service instance. Discovery would silently ignore an
 * invalid instance, so it is rejected here with the reason.
 *
 * @throws Problem ERR_BAD_ARGUMENT
 */
export function checkInstance(path: string, body: Uint8Array): void {
  const file = parsePath(path);
  if (file === null || !path.startsWith(`${servicesDirectory}/`)) return;
  const reason = validateInstance(parseServicePath(file), body);
  if (reason === null) return;
  const detail = `"${path}" is not a valid service instance: ${reason}`;
  throw new Problem('ERR_BAD_ARGUMENT', detail);
}

function validateInstance(
  place: ReturnType<typeof parseServicePath>,
  body: Uint8Array,
): string | null {
  if (place === null) return `the path must be ${servicesDirectory}/NAME/INSTANCE`;
  for (const name of [place.service, place.id]) {
    const reason = checkServiceName(name);
    if (reason !== null) return `"${name}" is not a valid name: ${reason}`;
  }
  if (place.isWeight)
    return parseWeight(body) === null ? 'the weight must be from 0 to 1000' : null;
  const instance = parseInstance(body);
  return typeof instance === 'string' ? instance : null;
}
