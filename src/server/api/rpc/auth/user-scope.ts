import { ClusterError } from '../../../../base/index.ts';
import { compileGlob, type Glob, type Path } from '../../../../core/paths/index.ts';
import {
  type Command,
  type EtcdKeyRange,
  type EtcdPermission,
  toUserAuthorName,
  type UserAccess,
  userDenied,
} from '../../../../core/tree/index.ts';
import { toRangePaths } from './etcd-ranges.ts';
import { Scope } from './scope.ts';

const toGlobs = ({ permissions }: UserAccess, type: EtcdPermission['permType']): Glob[] =>
  permissions
    .filter(({ permType }) => permType === type)
    .map(toRangePaths)
    .flatMap(
      ({ isExact, pathOrPrefix }) =>
        compileGlob(isExact ? pathOrPrefix : `${pathOrPrefix}**`) ?? [],
    );

/**
 * The files of the keys that an etcd user may access. A glob cannot express every key range, so the
 * globs are wider than the permissions, and only tell scans where to look.
 */
export class UserScope extends Scope {
  override readonly userAccess: UserAccess;

  constructor(access: UserAccess) {
    super(
      toGlobs(access, 'READ'),
      toGlobs(access, 'READWRITE'),
      toUserAuthorName(access.user.name),
    );
    this.userAccess = access;
  }

  /** Even a user without roles may use leases. */
  override get canReadAny(): boolean {
    return true;
  }

  protected override listReadRules(): readonly string[] {
    return this.userAccess.permissions
      .filter(({ permType }) => permType !== 'WRITE')
      .map(({ key, rangeEnd }) => JSON.stringify([key, rangeEnd]));
  }

  override mayRead(path: Path): boolean {
    return this.userAccess.mayAccessFile('read', path);
  }

  override mayReadAllIn(directory: Path): boolean {
    return this.userAccess.mayAccessAllIn('read', directory);
  }

  override mayAccessRange(access: 'read' | 'write', range: EtcdKeyRange): boolean {
    return this.userAccess.mayAccessRange(access, range);
  }

  override checkCommand(command: Command): ClusterError | null {
    return this.userAccess.mayRun(command)
      ? null
      : new ClusterError(userDenied.code, userDenied.detail);
  }
}
