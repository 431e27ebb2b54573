import { childOf, type Glob, nameOf, type Path, parentOf, path } from '../paths/index.ts';

/** /service/NAME/INSTANCE is one instance; /service/NAME/INSTANCE.weight what people decided of it. */
export const servicesFolder: Path = path('/service');
const weightEnding = '.weight';

/** Why `name` cannot be one of a service or an instance, for people; `null`: it can. Each is a part of a DNS name. */
export function whyNoName(name: string): string | null {
  if (name === '') return 'it is empty';
  if (name.length > 63)
    return `it has ${name.length} characters, and a part of a DNS name has 63 at most`;
  if (!/^[a-z0-9-]+$/.test(name)) {
    const like = nameLike(name);
    return `it may hold a-z, 0-9 and "-" only${like && `, as in "${like}"`}`;
  }
  return /^-|-$/.test(name) ? 'it may not begin or end with "-"' : null;
}

/** A name made of whatever text; empty where nothing is left. */
export const nameLike = (text: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 63)
    .replace(/-$/, '');

/** All three take names that were checked. */
export const serviceFolder = (service: string): Path => childOf(servicesFolder, service);
export const instanceFile = (service: string, id: string): Path =>
  childOf(serviceFolder(service), id);
export const weightFile = (service: string, id: string): Path =>
  childOf(serviceFolder(service), id + weightEnding);

/** Whether `file` is a weight, or is below a directory that would take a weight's place. */
export const isWeightPath = (file: Path): boolean =>
  /^\/service\/[^/]+\/[^/]*\.weight(?:\/|$)/.test(file);

/** The weight of a service that cannot exist. Only a pattern for the weights of all services matches it. */
const anyWeight = path(`/service/_/_${weightEnding}`);

/**
 * Whether a write permission includes the weights that it matches. A weight overrides what an instance says of itself,
 * so the permission must name weights or cover all services.
 */
export const coversWeights = (permission: Glob): boolean =>
  permission.text.endsWith(weightEnding) || permission.matches(anyWeight);

/** What a file below /service stands for. */
export type ServicePlace = {
  readonly service: string;
  readonly id: string;
  readonly isWeight: boolean;
};

/** `null`: it is nothing of ours. Names are not checked. */
export function placeOf(file: Path): ServicePlace | null {
  const folder = parentOf(file);
  if (folder === null || parentOf(folder) !== servicesFolder) return null;
  const name = nameOf(file);
  const isWeight = name.endsWith(weightEnding);
  const id = isWeight ? name.slice(0, -weightEnding.length) : name;
  return { service: nameOf(folder), id, isWeight };
}
