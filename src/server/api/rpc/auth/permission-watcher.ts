import { type ClusterError, type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { Cancel, NodeHandle } from '../../../node/index.ts';
import type { ClientPermissions } from './permissions.ts';
import { permissionDenied, type Scope } from './scope.ts';

type PermissionWatcherDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly errors: InternalErrors;
};

/** Receives the reason if all waits of the client must end, and otherwise `null`. */
type PermissionsListener = (error: ClusterError | null) => void;

/** The listeners that share one set of permissions. */
type ListenerGroup = {
  scopeAtLastCheck: Scope | null;
  wasRefusedAtLastCheck: boolean;
  /** The address of each listener's connection, oldest first. */
  readonly listeners: Map<PermissionsListener, string>;
};

/**
 * Notifies connections when their permissions change. Named clients are polled, and their open requests
 * are filtered meanwhile. Changes of etcd's users are reported at once, because they can end the
 * access of an operator, whose requests have no filter.
 */
export class PermissionWatcher {
  readonly #deps: PermissionWatcherDeps;
  readonly #groups = new Map<ClientPermissions, ListenerGroup>();
  readonly #polledGroups = new Map<ClientPermissions, ListenerGroup>();
  #pollTimer: Timer | null = null;

  constructor(deps: PermissionWatcherDeps) {
    this.#deps = deps;
    deps.node.onAuthChange(() => {
      for (const entry of [...this.#groups])
        this.#runGuarded(() => this.#notifyIfChanged(...entry));
    });
  }

  watch(
    permissions: ClientPermissions,
    address: string,
    listener: PermissionsListener,
    program = '',
  ): Cancel {
    if (permissions.oldSecretUsers)
      return permissions.oldSecretUsers.trackConnection(address, program);
    permissions.recordSeen?.(address);
    const { listeners } = this.#groups.get(permissions) ?? this.#addGroup(permissions);
    listeners.set(listener, address);
    return () => {
      if (!listeners.delete(listener) || listeners.size > 0) return;
      this.#groups.delete(permissions);
      this.#polledGroups.delete(permissions);
      if (this.#polledGroups.size > 0) return;
      this.#pollTimer?.cancel();
      this.#pollTimer = null;
    };
  }

  #addGroup(permissions: ClientPermissions): ListenerGroup {
    const group: ListenerGroup = {
      scopeAtLastCheck: permissions.scope(),
      wasRefusedAtLastCheck: permissions.getAccessError() !== null,
      listeners: new Map(),
    };
    this.#groups.set(permissions, group);
    if (permissions.needsPolling) {
      this.#polledGroups.set(permissions, group);
      this.#pollTimer ??= this.#deps.clock.after(limits.accessCheckMs, this.#poll);
    }
    return group;
  }

  readonly #poll = (): void => {
    this.#pollTimer = this.#deps.clock.after(limits.accessCheckMs, this.#poll);
    for (const [permissions, group] of [...this.#polledGroups]) {
      if (this.#notifyIfChanged(permissions, group)) continue;
      const [oldestAddress = ''] = group.listeners.values();
      // The previous check ended the waits, so their clients have had time to read the reason.
      if (group.wasRefusedAtLastCheck) this.#runGuarded(() => permissions.disconnectIfRemoved?.());
      else permissions.recordSeen?.(oldestAddress);
    }
  };

  #notifyIfChanged(permissions: ClientPermissions, group: ListenerGroup): boolean {
    const [error, scope] = [permissions.getAccessError(), permissions.scope()];
    const isRefused = error !== null;
    if (isRefused === group.wasRefusedAtLastCheck && scope === group.scopeAtLastCheck) return false;
    const isDemoted = group.scopeAtLastCheck === null && scope !== null;
    const reason = error ?? (isDemoted ? permissionDenied('the root role') : null);
    group.wasRefusedAtLastCheck = isRefused;
    group.scopeAtLastCheck = scope;
    for (const listener of [...group.listeners.keys()]) this.#runGuarded(() => listener(reason));
    return true;
  }

  #runGuarded(task: () => void): void {
    this.#deps.errors.runCatching('connection', 'permissions changed', task, () => {});
  }
}
