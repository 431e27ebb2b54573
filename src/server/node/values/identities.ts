// Names values in a way that holds on every node, so that a peer can supply a damaged one.
import { isInEtcd, parsePath } from '../../../core/paths/index.ts';
import {
  bodyLength,
  type EtcdVersion,
  eventFiles,
  type File,
  isLoaded,
  type Scan,
  type StoredFile,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { History } from '../../../core/watch/index.ts';
import type { ValueIdentity } from '../../../protocol/index.ts';
import type { WantedValue } from './sources.ts';

export type NamedFile = Omit<ValueIdentity, 'length'> & {
  readonly file: File | null;
  /** True if the value was found in the node's own history, which no snapshot includes. */
  readonly isPast?: true;
  /** For a value that is only in the etcd history, the etcd revision that replaced it. */
  readonly replacedAt?: number;
};

export type StoredValue = NamedFile & { readonly file: StoredFile };

export function toWantedValue({
  isEtcd,
  name,
  changed,
  currentAt,
  file,
}: StoredValue): WantedValue {
  return { isEtcd, name, changed, currentAt, length: file.length, checksum: file.checksum };
}

const changesPerStep = 256;

/** Lists every value of a state and of the node's history before it. Some appear twice. */
export function* listValues(state: TreeState, history: History): Generator<NamedFile> {
  const { etcd, revision } = state;
  for (const [name, file] of state.files.entries()) {
    const isIndexed = etcd !== null && isInEtcd(name);
    yield {
      isEtcd: false,
      name,
      changed: file.changed,
      currentAt: revision,
      file: isIndexed ? null : file,
    };
  }
  if (etcd !== null) {
    for (const kv of etcd.keys) yield nameVersion(kv);
    for (let at = etcd.history.startPosition; at < etcd.history.endPosition; at += changesPerStep) {
      for (const { kv, previous } of etcd.history.slice(at, at + changesPerStep))
        if (previous !== null) yield { ...nameVersion(previous), replacedAt: kv.modRevision };
    }
  }
  for (const event of history.listEventsThrough(revision)) {
    const at = event.revision;
    for (const file of eventFiles(event, true)) {
      const currentAt = file.changed === at ? at : at - 1;
      yield {
        isEtcd: false,
        name: event.path,
        changed: file.changed,
        currentAt,
        file,
        isPast: true,
      };
    }
  }
}

const nameVersion = ({ key, modRevision, file }: EtcdVersion): NamedFile => ({
  isEtcd: true,
  name: key,
  changed: modRevision,
  currentAt: 0,
  file,
});

/** Returns the body of the event that wrote `file`. Events that were loaded at startup have their own. */
export function findInEvents(history: History, file: StoredFile): Uint8Array | undefined {
  const event = history.findEvent(file.changed);
  return event !== null && eventFiles(event, false).every(isLoaded) ? event.body : undefined;
}

/** Returns this node's file for a value that a peer named, or `null` if it no longer has one. */
export function* scanValue(
  state: TreeState,
  history: History | null,
  identity: ValueIdentity,
): Scan<File | null> {
  const file = identity.isEtcd
    ? yield* scanVersion(state, identity)
    : findFile(state, history, identity);
  return file !== null && bodyLength(file) === identity.length ? file : null;
}

function* scanVersion({ etcd }: TreeState, { name, changed }: ValueIdentity): Scan<File | null> {
  if (etcd === null) return null;
  const { history, keys } = etcd;
  const live = keys.get(name);
  if (live?.modRevision === changed) return live.file;
  const changes = history.slice(history.findPosition(changed), history.findPosition(changed + 1));
  const kv =
    changes.find((change) => change.kv.key === name && change.kv.file !== null)?.kv ??
    (yield* history.scanVersionAt(history.startPosition, keys, name));
  return kv?.modRevision === changed ? kv.file : null;
}

function findFile(state: TreeState, history: History | null, identity: ValueIdentity): File | null {
  const { changed, currentAt } = identity;
  const path = parsePath(identity.name);
  if (path === null) return null;
  const live = state.files.get(path);
  if (live?.changed === changed) return live;
  if (history === null) return null;
  const view = history.viewAt(currentAt);
  const candidates = typeof view === 'string' ? [] : [view.files.get(path)];
  for (const revision of [changed, currentAt + 1]) {
    const event = history.findEvent(revision);
    if (event?.path === path) candidates.push(...eventFiles(event, true));
  }
  return candidates.find((file) => file?.changed === changed) ?? null;
}
