import { type InternalErrors, limits, sameBytes } from '../../base/index.ts';
import { parsePath } from '../paths/index.ts';
import {
  defaultWeight,
  type Instance,
  type InstanceState,
  parseInstance,
  parseWeight,
  weightMax,
} from './instance.ts';
import { checkServiceName, parseServicePath } from './names.ts';

/** A file below /service, from a walk, a watch or a table saved on disk. */
export type ServiceFile = {
  readonly path: string;
  readonly body: Uint8Array;
  /** 0 if the file has no lease. `null` if unknown, which is treated as having one. */
  readonly lease: number | null;
  /** The time of the last write in Unix milliseconds, or `null` if unknown. */
  readonly atMs: number | null;
};

/** An instance with its weight and status. */
export type ListedInstance = {
  readonly id: string;
  /** `null` if the file is invalid, in which case `trouble` gives the reason. */
  readonly instance: Instance | null;
  /** A human-readable reason why the instance is ignored. */
  readonly trouble: string | null;
  readonly weight: number;
  /** The reason why its weight file is ignored. Absent if that file is valid or missing. */
  readonly weightError?: string;
  /** The time of the last change, in Unix milliseconds. `null` if it is gone, because a deletion has no time. */
  readonly sinceMs: number | null;
  /**
   * True if the file was deleted without draining. The instance remains a fallback for one more
   * lease length, while there are no others.
   */
  readonly isGone: boolean;
};

/** An address to which requests for a service can be sent. */
export type Endpoint = Pick<
  Instance,
  'address' | 'ports' | 'tags' | 'version' | 'meta' | 'state'
> & {
  /**
   * The id of the instance that registered the address. If several did, the first in byte order
   * among those with this `state`.
   */
  readonly id: string;
  /** 1 to 1,000. */
  readonly weight: number;
};

type InstanceEntry = {
  readonly file: ServiceFile;
  readonly instance: Instance | null;
  readonly trouble: string | null;
  /** When a deleted instance stops being a fallback, or `null` if its file still exists. */
  fallbackEndMs: number | null;
  /** The reason that was given to `exclude`. */
  exclusion: string | null;
};

type ValidEntry = InstanceEntry & { readonly instance: Instance };

/** `endpoints` is the passing subset of `usable`, or all of `usable` if none is passing. */
type EndpointSet = {
  readonly usable: readonly Endpoint[];
  readonly endpoints: readonly Endpoint[];
};

type ServiceRecord = {
  readonly instancesById: Map<string, InstanceEntry>;
  readonly weightFilesById: Map<string, ServiceFile>;
  /**
   * Cached endpoints by tag. They are valid until `endpointsValidUntilMs`, unless a file changes.
   */
  readonly endpointsByTag: Map<string | null, EndpointSet>;
  endpointsValidUntilMs: number;
};

const never = Number.POSITIVE_INFINITY;

/** Estimated memory of a service, of a file, and of each byte of a file with the values parsed from it. */
const serviceBytes = 1000;
const fileBytes = 800;
const parsedBytesPerByte = 4;

/**
 * Computes the endpoints of each service from the files below /service. All times come from the
 * caller's monotonic clock.
 *
 * If several instances register one address, `draining` takes precedence, then `passing`. If no
 * instance is passing, the failing ones are used. An instance that disappears without draining
 * remains a fallback for one more lease length, while there are no others. An instance whose port
 * another program has taken is never used.
 */
export class ServiceTable {
  readonly #services = new Map<string, ServiceRecord>();
  readonly #errors: Pick<InternalErrors, 'report'> | null;
  #fileCount = 0;
  #fileBytes = 0;
  #hasIgnoredFiles = false;

  /**
   * @param errors  receives any exception thrown while parsing a file. The file is then ignored.
   */
  constructor(errors: Pick<InternalErrors, 'report'> | null = null) {
    this.#errors = errors;
  }

  /** Yields the service names in no particular order, except those that have only weight files. */
  *serviceNames(): Generator<string, void> {
    for (const [name, { instancesById }] of this.#services) if (instancesById.size > 0) yield name;
  }

  /** The number of stored files. New files beyond `limits.serviceFilesMax` are ignored. */
  get fileCount(): number {
    return this.#fileCount;
  }

  /** True if the table has been too full for a file since it was last listed. See `TableReloads`. */
  get hasIgnoredFiles(): boolean {
    return this.#hasIgnoredFiles;
  }

  /** Call before setting all files again. */
  forgetIgnoredFiles(): void {
    this.#hasIgnoredFiles = false;
  }

  /** The estimated memory of the table, and of the lists that its readers derive from it. */
  get bytes(): number {
    return this.#fileBytes + this.#services.size * serviceBytes;
  }

  /**
   * Replaces the table's contents, treating files that are not listed as deleted. @returns the
   * services whose endpoints may have changed.
   */
  replace(files: Iterable<ServiceFile>, nowMs: number): Set<string> {
    this.forgetIgnoredFiles();
    const changed = new Set<string>();
    const present = new Set<string>();
    for (const file of files) {
      present.add(file.path);
      const service = this.set(file);
      if (service !== null) changed.add(service);
    }
    for (const { path } of [...this.files()]) {
      const service = present.has(path) ? null : this.delete(path, nowMs);
      if (service !== null) changed.add(service);
    }
    return changed;
  }

  /** Adds or updates a file. @returns the service whose endpoints may have changed, or `null`. */
  set(given: ServiceFile): string | null {
    const file = trimBody(given);
    const path = parsePath(file.path);
    const parsed = path === null ? null : parseServicePath(path);
    if (parsed === null) return null;
    const { id, isWeight, service: name } = parsed;
    const service = this.#services.get(name) ?? newService();
    const known = isWeight ? undefined : service.instancesById.get(id);
    if (known !== undefined && known.fallbackEndMs === null && isUnchanged(known.file, file)) {
      // After an outage all files are delivered again, and almost all are unchanged.
      service.instancesById.set(id, { ...known, file });
      return null;
    }
    const replaced = isWeight ? service.weightFilesById.get(id) : known?.file;
    if (replaced !== undefined) this.#count(replaced, -1);
    else if (this.#fileCount >= limits.serviceFilesMax) {
      this.#hasIgnoredFiles = true;
      return null;
    }
    this.#count(file, 1);
    this.#services.set(name, service);
    if (isWeight) service.weightFilesById.set(id, file);
    else {
      const { instance, trouble } = this.#parseInstanceFile(name, id, file);
      const entry = { file, instance, trouble, fallbackEndMs: null, exclusion: null };
      service.instancesById.set(id, entry);
    }
    // Clearing allocates, even if the map is empty.
    if (service.endpointsByTag.size > 0) service.endpointsByTag.clear();
    return name;
  }

  #count({ body, path }: ServiceFile, sign: 1 | -1): void {
    this.#fileCount += sign;
    this.#fileBytes += sign * (fileBytes + path.length + parsedBytesPerByte * body.length);
  }

  #parseInstanceFile(
    service: string,
    id: string,
    file: ServiceFile,
  ): Pick<InstanceEntry, 'instance' | 'trouble'> {
    try {
      return validateInstance(service, id, file);
    } catch (error) {
      this.#errors?.report('file', error, file.path);
      return { instance: null, trouble: 'an internal error occurred while reading it' };
    }
  }

  /** Deletes a file. Returns the service whose endpoints may have changed, or `null`. */
  delete(file: string, nowMs: number): string | null {
    const path = parsePath(file);
    const parsed = path === null ? null : parseServicePath(path);
    const service = this.#services.get(parsed?.service ?? '');
    if (parsed === null || service === undefined) return null;
    const { id, isWeight, service: name } = parsed;
    const entry = isWeight ? undefined : service.instancesById.get(id);
    if (entry !== undefined && entry.fallbackEndMs !== null) return null;
    const deleted = isWeight ? service.weightFilesById.get(id) : entry?.file;
    if (entry?.instance && mayLinger(entry)) entry.fallbackEndMs = nowMs + entry.instance.lengthMs;
    else if (deleted !== undefined) {
      (isWeight ? service.weightFilesById : service.instancesById).delete(id);
      this.#count(deleted, -1);
    }
    service.endpointsByTag.clear();
    this.#dropServiceIfEmpty(name, service);
    return name;
  }

  /** Yields the files that currently exist. */
  *files(): Generator<ServiceFile, void> {
    for (const { instancesById, weightFilesById } of this.#services.values()) {
      for (const { file, fallbackEndMs } of instancesById.values())
        if (fallbackEndMs === null) yield file;
      yield* weightFilesById.values();
    }
  }

  /** Yields the deleted files whose instances are still fallbacks. */
  *deletedFallbackFiles(): Generator<ServiceFile, void> {
    for (const { instancesById } of this.#services.values()) {
      for (const { file, fallbackEndMs } of instancesById.values())
        if (fallbackEndMs !== null) yield file;
    }
  }

  /** Returns a valid instance in any state, even if it is excluded, or `null`. */
  findInstance(name: string, id: string): Readonly<ValidEntry> | null {
    const entry = this.#services.get(name)?.instancesById.get(id);
    return entry !== undefined && isValid(entry) ? entry : null;
  }

  /** Returns the address of an instance in any state, or `null` if the instance must not be used. */
  findInstanceAddress(name: string, id: string): string | null {
    const entry = this.#services.get(name)?.instancesById.get(id);
    return entry !== undefined && isEligible(entry) ? entry.instance.address : null;
  }

  /** Ignores an instance until its file changes, or until this is called with `null`. */
  exclude(name: string, id: string, reason: string | null): void {
    this.#updateEntry(name, id, 'exclusion', reason);
  }

  /** Changes when a deleted instance stops being a fallback. */
  setFallbackEnd(name: string, id: string, endMs: number): void {
    this.#updateEntry(name, id, 'fallbackEndMs', endMs);
  }

  #updateEntry<Key extends 'exclusion' | 'fallbackEndMs'>(
    name: string,
    id: string,
    key: Key,
    value: InstanceEntry[Key],
  ): void {
    const service = this.#services.get(name);
    const entry = service?.instancesById.get(id);
    if (entry === undefined || entry[key] === value) return;
    entry[key] = value;
    service?.endpointsByTag.clear();
  }

  /**
   * Returns a service's endpoints, which may be empty, or `null` if the service does not exist.
   * With `tag`, only instances with that tag are considered.
   */
  endpoints(name: string, nowMs: number, tag: string | null = null): readonly Endpoint[] | null {
    return this.#resolveEndpoints(name, nowMs, tag)?.endpoints ?? null;
  }

  /**
   * Like `endpoints`, but includes failing instances, for callers that find the passing ones
   * unresponsive.
   */
  usableEndpoints(name: string, nowMs: number, tag: string | null): readonly Endpoint[] | null {
    return this.#resolveEndpoints(name, nowMs, tag)?.usable ?? null;
  }

  #resolveEndpoints(name: string, nowMs: number, tag: string | null): EndpointSet | null {
    const service = this.#services.get(name);
    if (service === undefined) return null;
    const { endpointsByTag, instancesById } = service;
    this.#expireService(name, service, nowMs);
    if (instancesById.size === 0) return null;
    const answer = endpointsByTag.get(tag) ?? computeEndpoints(service, tag);
    endpointsByTag.set(tag, answer);
    return answer;
  }

  /** Frees expired fallbacks. Otherwise that happens only when their service is looked up. */
  expireFallbacks(nowMs: number): void {
    for (const [name, service] of this.#services) this.#expireService(name, service, nowMs);
  }

  #expireService(name: string, service: ServiceRecord, nowMs: number): void {
    if (service.endpointsByTag.size === 0 || nowMs >= service.endpointsValidUntilMs)
      this.#evictExpired(service, nowMs);
    this.#dropServiceIfEmpty(name, service);
  }

  /** Returns the time at which `endpoints` will change without a file change, or infinity. */
  nextChangeAtMs(name: string): number {
    return this.#services.get(name)?.endpointsValidUntilMs ?? never;
  }

  /** Returns all known instances of a service, sorted by id. */
  instances(name: string): readonly ListedInstance[] {
    const { instancesById, weightFilesById } = this.#services.get(name) ?? newService();
    return [...instancesById]
      .map(([id, entry]) => toListed(id, entry, weightFilesById.get(id)))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /**
   * Yields a service's instances in no particular order, and frees expired fallbacks on the way.
   * Unlike `instances`, it lets the caller pause.
   */
  *eachInstance(name: string, nowMs: number): Generator<ListedInstance, void> {
    const service = this.#services.get(name);
    if (service === undefined) return;
    for (const [id, entry] of service.instancesById) {
      if ((entry.fallbackEndMs ?? never) > nowMs) {
        yield toListed(id, entry, service.weightFilesById.get(id));
      } else {
        service.instancesById.delete(id);
        this.#count(entry.file, -1);
      }
    }
    this.#dropServiceIfEmpty(name, service);
  }

  #evictExpired(service: ServiceRecord, nowMs: number): void {
    const { endpointsByTag, instancesById } = service;
    let untilMs = never;
    for (const [id, { fallbackEndMs: endMs, file }] of instancesById) {
      if (endMs === null) continue;
      if (endMs > nowMs) untilMs = Math.min(untilMs, endMs);
      else {
        instancesById.delete(id);
        this.#count(file, -1);
      }
    }
    endpointsByTag.clear();
    service.endpointsValidUntilMs = untilMs;
  }

  #dropServiceIfEmpty(name: string, { instancesById, weightFilesById }: ServiceRecord): void {
    if (instancesById.size + weightFilesById.size === 0) this.#services.delete(name);
  }
}

const toListed = (
  id: string,
  { exclusion, fallbackEndMs, file, instance, trouble }: InstanceEntry,
  weight: ServiceFile | undefined,
): ListedInstance => ({
  id,
  instance,
  trouble: trouble ?? exclusion,
  weight: getWeight(weight),
  sinceMs: fallbackEndMs === null ? file.atMs : null,
  isGone: fallbackEndMs !== null,
  ...getWeightError(weight),
});

const isUnchanged = (a: ServiceFile, b: ServiceFile): boolean =>
  (a.lease === 0) === (b.lease === 0) && sameBytes(a.body, b.body);

/** V8 stores an array of this size on its heap, where a copy is cheaper than reading its `buffer`. */
const heapBytesMax = 64;

/**
 * Returns the file with a body that retains no larger buffer. Of an oversized one, it keeps just
 * enough for it to be rejected.
 */
function trimBody(file: ServiceFile): ServiceFile {
  const length = Math.min(file.body.length, limits.serviceFileBytesMax + 1);
  if (length > heapBytesMax && length === file.body.buffer.byteLength) return file;
  const kept = length === file.body.length ? file.body : file.body.subarray(0, length);
  return { path: file.path, body: new Uint8Array(kept), lease: file.lease, atMs: file.atMs };
}

const newService = (): ServiceRecord => ({
  instancesById: new Map(),
  weightFilesById: new Map(),
  endpointsByTag: new Map(),
  endpointsValidUntilMs: never,
});

function validateInstance(
  service: string,
  id: string,
  file: ServiceFile,
): Pick<InstanceEntry, 'instance' | 'trouble'> {
  for (const name of [service, id]) {
    const reason = checkServiceName(name);
    if (reason !== null)
      return { instance: null, trouble: `"${name}" is not a valid name: ${reason}` };
  }
  const instance = parseInstance(file.body);
  if (typeof instance === 'string') return { instance: null, trouble: instance };
  // A plain write detaches a file from its lease, so the instance would never expire.
  const problem =
    file.lease === 0 && !instance.isStatic
      ? 'it has no lease and does not set "static":true'
      : null;
  return { instance, trouble: problem };
}

const isValid = (entry: InstanceEntry): entry is ValidEntry =>
  entry.instance !== null && entry.trouble === null;

const isEligible = (entry: InstanceEntry): entry is ValidEntry =>
  isValid(entry) && entry.instance.portTaken !== true && entry.exclusion === null;

const mayLinger = (entry: InstanceEntry): boolean =>
  isEligible(entry) && entry.instance.state !== 'draining' && !entry.instance.isSingle;

const getWeight = (file: ServiceFile | undefined): number =>
  (file && parseWeight(file.body)) ?? defaultWeight;

const getWeightError = (file: ServiceFile | undefined): Pick<ListedInstance, 'weightError'> =>
  file === undefined || parseWeight(file.body) !== null
    ? {}
    : { weightError: `its weight file is ignored: expected a number from 0 to ${weightMax}` };

const ranks: Readonly<Record<InstanceState, number>> = { draining: 2, passing: 1, failing: 0 };

function computeEndpoints(
  { instancesById, weightFilesById }: ServiceRecord,
  tag: string | null,
): EndpointSet {
  const present = [...instancesById].filter(([, { fallbackEndMs }]) => fallbackEndMs === null);
  const usablePresent = selectUsable(present, weightFilesById, tag);
  const usable =
    usablePresent.length > 0
      ? usablePresent
      : selectUsable([...instancesById], weightFilesById, tag);
  const passing = usable.filter(({ state }) => state === 'passing');
  return { usable, endpoints: passing.length > 0 ? passing : usable };
}

function selectUsable(
  entries: readonly (readonly [string, InstanceEntry])[],
  weights: ReadonlyMap<string, ServiceFile>,
  tag: string | null,
): readonly Endpoint[] {
  const byAddress = new Map<string, Endpoint>();
  for (const [id, entry] of entries) {
    if (!isEligible(entry)) continue;
    const { address, meta, ports, state, tags, version } = entry.instance;
    const weight = getWeight(weights.get(id));
    const other = byAddress.get(address);
    // The instance with the winning state supplies the other fields. Ties go to the lowest id.
    const wins =
      other === undefined ||
      ranks[state] > ranks[other.state] ||
      (state === other.state && id < other.id);
    const best = wins ? { id, address, meta, ports, state, tags, version } : other;
    byAddress.set(address, { ...best, weight: Math.min(weight, other?.weight ?? weight) });
  }
  return [...byAddress.values()]
    .filter(({ state, weight }) => weight > 0 && state !== 'draining')
    .filter(({ tags }) => tag === null || tags.includes(tag))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}
