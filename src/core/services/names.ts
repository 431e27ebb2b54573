import { childOf, type Glob, nameOf, type Path, parentOf, path } from '../paths/index.ts';

/**
 * /service/NAME/INSTANCE describes an instance, and /service/NAME/INSTANCE.weight holds the weight
 * set by an operator.
 */
export const servicesFolder: Path = path('/service');
const weightEnding = '.weight';

/**
 * Validates a service or instance name, which must be a DNS label. Returns a human-readable reason,
 * or `null` if it is valid.
 */
export function whyNoName(name: string): string | null {
  if (name === '') return 'it is empty';
  if (name.length > 63)
    return `it has ${name.length} characters, but a DNS label allows at most 63`;
  if (!/^[a-z0-9-]+$/.test(name)) {
    const like = nameLike(name);
    return `it may contain only a-z, 0-9 and "-"${like && `, as in "${like}"`}`;
  }
  return /^-|-$/.test(name) ? 'it may not begin or end with "-"' : null;
}

/**
 * Derives a valid name from arbitrary text. Returns an empty string if no usable characters remain.
 */
export const nameLike = (text: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 63)
    .replace(/-$/, '');

/** These three functions require validated names. */
export const serviceFolder = (service: string): Path => childOf(servicesFolder, service);
export const instanceFile = (service: string, id: string): Path =>
  childOf(serviceFolder(service), id);
export const weightFile = (service: string, id: string): Path =>
  childOf(serviceFolder(service), id + weightEnding);

/**
 * Returns true if `file` is a weight file, or is below a directory that occupies a weight file's
 * path.
 */
export const isWeightPath = (file: Path): boolean =>
  /^\/service\/[^/]+\/[^/]*\.weight(?:\/|$)/.test(file);

/** The weight of a service that cannot exist. Only a pattern for the weights of all services matches it. */
const anyWeight = path(`/service/_/_${weightEnding}`);

/**
 * Returns true if a write permission extends to the weight files that it matches. A weight
 * overrides an instance's own registration, so the permission must name weights explicitly or cover
 * all services.
 */
export const coversWeights = (permission: Glob): boolean =>
  permission.text.endsWith(weightEnding) || permission.matches(anyWeight);

/** The parsed path of a file below /service. */
export type ServicePlace = {
  readonly service: string;
  readonly id: string;
  readonly isWeight: boolean;
};

/** Returns `null` unless the path has the form /service/NAME/FILE. The names are not validated. */
export function placeOf(file: Path): ServicePlace | null {
  const folder = parentOf(file);
  if (folder === null || parentOf(folder) !== servicesFolder) return null;
  const name = nameOf(file);
  const isWeight = name.endsWith(weightEnding);
  const id = isWeight ? name.slice(0, -weightEnding.length) : name;
  return { service: nameOf(folder), id, isWeight };
}
