import { type InternalErrors, limits, sameBytes } from '../../base/index.ts';
import { parsePath } from '../paths/index.ts';
import {
  type Instance,
  type InstanceState,
  parseInstance,
  parseWeight,
  usualWeight,
  weightMax,
} from './instance.ts';
import { placeOf, whyNoName } from './names.ts';

/** A file below /service, as a walk, a watch or a table on a disk tells it. */
export type ServiceFile = {
  readonly path: string;
  readonly body: Uint8Array;
  /** 0: none. `null`: not known, and taken for one. */
  readonly lease: number | null;
  /** When it was written, in ms since 1970; `null`: not known. */
  readonly atMs: number | null;
};

/** An instance, and whatever else is known of it. */
export type ListedInstance = {
  readonly id: string;
  /** `null`: its file is none, and `trouble` says why. */
  readonly instance: Instance | null;
  /** Why it does not count, for people. */
  readonly trouble: string | null;
  readonly weight: number;
  /** Why its weight file is ignored; absent: it is valid, or there is none. */
  readonly weightTrouble?: string;
  /** Since when it has been as it is, in ms since 1970. */
  readonly sinceMs: number | null;
  /** Its file went without having said `draining`; it answers while nobody else does, for one more length. */
  readonly isGone: boolean;
};

/** One address to which requests for a service may go. */
export type Endpoint = Pick<
  Instance,
  'address' | 'ports' | 'tags' | 'version' | 'meta' | 'state'
> & {
  /** The first, in byte order, of those that vouch for the address. */
  readonly id: string;
  /** 1 to 1,000. */
  readonly weight: number;
};

type Entry = {
  readonly file: ServiceFile;
  readonly instance: Instance | null;
  readonly trouble: string | null;
  /** By the clock of whoever asks; `null`: it is there. */
  goneAtMs: number | null;
};

/** `endpoints`: those of the usable ones that pass, or all if none does. */
type Answer = { readonly usable: readonly Endpoint[]; readonly endpoints: readonly Endpoint[] };

type Service = {
  readonly entries: Map<string, Entry>;
  readonly weights: Map<string, ServiceFile>;
  /** Who answers, by tag, and until when that holds while no file changes. */
  readonly answers: Map<string | null, Answer>;
  answerUntilMs: number;
};

const never = Number.POSITIVE_INFINITY;

/**
 * Which instances answer for each service, from the files of the tree: S1 to S4 of what services promise. Times are those of whoever asks, by
 * a clock that does not jump.
 *
 * S2: of those who vouch for one address `draining` wins, then `passing`. If none passes, the failing ones answer.
 * S4: an instance that went without having said `draining` answers for one more length if nobody else does.
 */
export class ServiceTable {
  readonly #services = new Map<string, Service>();
  readonly #errors: Pick<InternalErrors, 'report'> | null;
  #files = 0;

  /** @param errors  receives an exception from parsing a file; the file is ignored in any case. */
  constructor(errors: Pick<InternalErrors, 'report'> | null = null) {
    this.#errors = errors;
  }

  /** Names of services, in no order. One that has only weights is none. */
  *names(): Generator<string, void> {
    for (const [name, { entries }] of this.#services) if (entries.size > 0) yield name;
  }

  /** Files that are kept; beyond `limits.serviceFilesMax` new ones are not taken. */
  get size(): number {
    return this.#files;
  }

  /** These are all files that there are: what was known and is not among them is gone. @returns services that may answer otherwise. */
  replace(files: Iterable<ServiceFile>, nowMs: number): Set<string> {
    const changed = new Set<string>();
    const there = new Set<string>();
    for (const file of files) {
      there.add(file.path);
      const service = this.set(file);
      if (service !== null) changed.add(service);
    }
    for (const { path } of [...this.files()]) {
      const service = there.has(path) ? null : this.delete(path, nowMs);
      if (service !== null) changed.add(service);
    }
    return changed;
  }

  /** @returns the service that may answer otherwise now; `null`: none. */
  set(given: ServiceFile): string | null {
    const file = bounded(given);
    const path = parsePath(file.path);
    const place = path === null ? null : placeOf(path);
    if (place === null) return null;
    const { id, isWeight, service: name } = place;
    const service = this.#services.get(name) ?? newService();
    const known = isWeight ? undefined : service.entries.get(id);
    if (known !== undefined && known.goneAtMs === null && saysTheSame(known.file, file)) {
      // After an outage all files come again, nearly all of them as they were.
      service.entries.set(id, { ...known, file });
      return null;
    }
    const group: Map<string, unknown> = isWeight ? service.weights : service.entries;
    if (!group.has(id)) {
      if (this.#files >= limits.serviceFilesMax) return null;
      this.#files++;
    }
    this.#services.set(name, service);
    if (isWeight) service.weights.set(id, file);
    else service.entries.set(id, { file, ...this.#parse(name, id, file), goneAtMs: null });
    service.answers.clear();
    return name;
  }

  #parse(service: string, id: string, file: ServiceFile): Pick<Entry, 'instance' | 'trouble'> {
    try {
      return judged(service, id, file);
    } catch (error) {
      this.#errors?.report('file', error, file.path);
      return { instance: null, trouble: 'an internal error occurred while reading it' };
    }
  }

  /** As `set`. */
  delete(file: string, nowMs: number): string | null {
    const path = parsePath(file);
    const place = path === null ? null : placeOf(path);
    const service = this.#services.get(place?.service ?? '');
    if (place === null || service === undefined) return null;
    const { id, isWeight, service: name } = place;
    const entry = isWeight ? undefined : service.entries.get(id);
    if (entry?.goneAtMs !== undefined && entry.goneAtMs !== null) return null;
    if (entry !== undefined && mayLinger(entry)) entry.goneAtMs = nowMs;
    else if ((isWeight ? service.weights : service.entries).delete(id)) this.#files--;
    service.answers.clear();
    this.#dropEmpty(name, service);
    return name;
  }

  /** Every file that is there, not those that are gone. */
  *files(): Generator<ServiceFile, void> {
    for (const { entries, weights } of this.#services.values()) {
      for (const { file, goneAtMs } of entries.values()) if (goneAtMs === null) yield file;
      yield* weights.values();
    }
  }

  /** Files that are gone, whose instances still answer where nobody else does. */
  *lapsing(): Generator<ServiceFile, void> {
    for (const { entries } of this.#services.values()) {
      for (const { file, goneAtMs } of entries.values()) if (goneAtMs !== null) yield file;
    }
  }

  /** Where one instance is, whatever its state; `null`: there is none. */
  addressOf(name: string, id: string): string | null {
    const entry = this.#services.get(name)?.entries.get(id);
    return entry?.trouble === null ? (entry.instance?.address ?? null) : null;
  }

  /** `null`: there is no such service. Empty: nobody answers for it. `tag`: as if there were no instances without it. */
  endpoints(name: string, nowMs: number, tag: string | null = null): readonly Endpoint[] | null {
    return this.#answer(name, nowMs, tag)?.endpoints ?? null;
  }

  /** The same with those that fail, for who finds out that the others do not answer. `tag`: only those that have it. */
  usable(name: string, nowMs: number, tag: string | null): readonly Endpoint[] | null {
    return this.#answer(name, nowMs, tag)?.usable ?? null;
  }

  #answer(name: string, nowMs: number, tag: string | null): Answer | null {
    const service = this.#services.get(name);
    if (service === undefined) return null;
    const { answers, entries } = service;
    if (answers.size === 0 || nowMs >= service.answerUntilMs) this.#lapse(service, nowMs);
    this.#dropEmpty(name, service);
    if (entries.size === 0) return null;
    const answer = answers.get(tag) ?? answerOf(service, tag);
    answers.set(tag, answer);
    return answer;
  }

  /** When `endpoints` changes although no file does; infinity: never. */
  changesAtMs(name: string): number {
    return this.#services.get(name)?.answerUntilMs ?? never;
  }

  /** Everything that is known of a service, in byte order of the ids. */
  instances(name: string): readonly ListedInstance[] {
    const { entries, weights } = this.#services.get(name) ?? newService();
    return [...entries]
      .map(([id, { file, goneAtMs, instance, trouble }]) => ({
        id,
        instance,
        trouble,
        weight: weightOf(weights.get(id)),
        ...weightTroubleOf(weights.get(id)),
        sinceMs: file.atMs,
        isGone: goneAtMs !== null,
      }))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  #lapse(service: Service, nowMs: number): void {
    const { answers, entries } = service;
    let untilMs = never;
    for (const [id, { goneAtMs, instance }] of entries) {
      if (goneAtMs === null) continue;
      const endMs = goneAtMs + (instance?.lengthMs ?? 0);
      if (endMs > nowMs) untilMs = Math.min(untilMs, endMs);
      else {
        entries.delete(id);
        this.#files--;
      }
    }
    answers.clear();
    service.answerUntilMs = untilMs;
  }

  #dropEmpty(name: string, { entries, weights }: Service): void {
    if (entries.size + weights.size === 0) this.#services.delete(name);
  }
}

const saysTheSame = (a: ServiceFile, b: ServiceFile): boolean =>
  (a.lease === 0) === (b.lease === 0) && sameBytes(a.body, b.body);

/** A file that is too large to count is not kept whole. */
const bounded = (file: ServiceFile): ServiceFile =>
  file.body.length > limits.serviceFileBytesMax
    ? { ...file, body: file.body.slice(0, limits.serviceFileBytesMax + 1) }
    : file;

const newService = (): Service => ({
  entries: new Map(),
  weights: new Map(),
  answers: new Map(),
  answerUntilMs: never,
});

function judged(
  service: string,
  id: string,
  file: ServiceFile,
): Pick<Entry, 'instance' | 'trouble'> {
  for (const name of [service, id]) {
    const why = whyNoName(name);
    if (why !== null) return { instance: null, trouble: `"${name}" is no name: ${why}` };
  }
  const instance = parseInstance(file.body);
  if (typeof instance === 'string') return { instance: null, trouble: instance };
  // A plain write frees a file from its lease: it would stay for ever.
  const trouble =
    file.lease === 0 && !instance.isStatic
      ? 'it has no lease, and does not say "static":true'
      : null;
  return { instance, trouble };
}

const mayLinger = ({ instance, trouble }: Entry): boolean =>
  instance !== null && trouble === null && instance.state !== 'draining' && !instance.isSingle;

const weightOf = (file: ServiceFile | undefined): number =>
  (file && parseWeight(file.body)) ?? usualWeight;

const weightTroubleOf = (file: ServiceFile | undefined): Pick<ListedInstance, 'weightTrouble'> =>
  file === undefined || parseWeight(file.body) !== null
    ? {}
    : { weightTrouble: `its weight file is ignored: expected a number from 0 to ${weightMax}` };

const ranks: Readonly<Record<InstanceState, number>> = { draining: 2, passing: 1, failing: 0 };

function answerOf({ entries, weights }: Service, tag: string | null): Answer {
  const there = [...entries].filter(([, { goneAtMs }]) => goneAtMs === null);
  const those = usableOf(there, weights, tag);
  const usable = those.length > 0 ? those : usableOf([...entries], weights, tag);
  const passing = usable.filter(({ state }) => state === 'passing');
  return { usable, endpoints: passing.length > 0 ? passing : usable };
}

function usableOf(
  entries: readonly (readonly [string, Entry])[],
  weights: ReadonlyMap<string, ServiceFile>,
  tag: string | null,
): readonly Endpoint[] {
  const byAddress = new Map<string, Endpoint>();
  for (const [id, { instance, trouble }] of entries) {
    if (instance === null || trouble !== null) continue;
    const { address, meta, ports, state, tags, version } = instance;
    const weight = weightOf(weights.get(id));
    const other = byAddress.get(address);
    // The state that wins says the rest, too; of equal ones the first id does.
    const isNewer =
      other === undefined ||
      ranks[state] > ranks[other.state] ||
      (state === other.state && id < other.id);
    const best = isNewer ? { id, address, meta, ports, state, tags, version } : other;
    byAddress.set(address, { ...best, weight: Math.min(weight, other?.weight ?? weight) });
  }
  return [...byAddress.values()]
    .filter(({ state, weight }) => weight > 0 && state !== 'draining')
    .filter(({ tags }) => tag === null || tags.includes(tag))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}
