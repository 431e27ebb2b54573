import { baseName, type Glob, joinPath, type Path, parentPath, path } from '../paths/index.ts';

/**
 * /service/NAME/INSTANCE describes an instance, and /service/NAME/INSTANCE.weight holds the weight
 * set by an operator.
 */
export const servicesDirectory: Path = path('/service');
const weightSuffix = '.weight';
/** The instance id that `doozer run --one` uses on every machine. */
export const singletonId = 'one';

/**
 * Validates a service or instance name, which must be a DNS label. Returns a human-readable reason,
 * or `null` if it is valid.
 */
export function checkServiceName(name: string): string | null {
  if (name === '') return 'it is empty';
  if (name.length > 63)
    return `it has ${name.length} characters, but a DNS label allows at most 63`;
  if (!/^[a-z0-9-]+$/.test(name)) {
    const suggestion = toServiceName(name);
    return `it may contain only a-z, 0-9 and "-"${suggestion && `, as in "${suggestion}"`}`;
  }
  return /^-|-$/.test(name) ? 'it may not begin or end with "-"' : null;
}

/**
 * Derives a valid name from arbitrary text. Returns an empty string if no usable characters remain.
 */
export const toServiceName = (text: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 63)
    .replace(/-$/, '');

/** These three functions require validated names. */
export const serviceDirectory = (service: string): Path => joinPath(servicesDirectory, service);
export const instanceFile = (service: string, id: string): Path =>
  joinPath(serviceDirectory(service), id);
export const weightFile = (service: string, id: string): Path =>
  joinPath(serviceDirectory(service), id + weightSuffix);

/**
 * Returns true if `file` is a weight file, or is below a directory that occupies a weight file's
 * path.
 */
export const isWeightPath = (file: Path): boolean =>
  /^\/service\/[^/]+\/[^/]*\.weight(?:\/|$)/.test(file);

/** Returns true if `isWeightPath` can be true for a path below `directory`. */
export const mayContainWeights = (directory: Path): boolean =>
  /^\/(?:service(?:\/[^/]+)?)?$/.test(directory) || isWeightPath(directory);

/**
 * The path of a weight file for a service that cannot exist. Only a glob that covers the weights of
 * all services matches it.
 */
const anyWeight = path(`/service/_/_${weightSuffix}`);

/**
 * Returns true if a write permission extends to the weight files that it matches. A weight
 * overrides an instance's own registration, so the permission must name weights explicitly or cover
 * all services.
 */
export const coversWeights = (permission: Glob): boolean =>
  permission.text.endsWith(weightSuffix) || permission.matches(anyWeight);

/** The parsed path of a file below /service. */
export type ServicePath = {
  readonly service: string;
  readonly id: string;
  readonly isWeight: boolean;
};

/** Returns `null` unless the path has the form /service/NAME/FILE. The names are not validated. */
export function parseServicePath(file: Path): ServicePath | null {
  const directory = parentPath(file);
  if (directory === null || parentPath(directory) !== servicesDirectory) return null;
  const name = baseName(file);
  const isWeight = name.endsWith(weightSuffix);
  const id = isWeight ? name.slice(0, -weightSuffix.length) : name;
  return { service: baseName(directory), id, isWeight };
}
