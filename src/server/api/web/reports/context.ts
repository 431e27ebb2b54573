import { limits } from '../../../../base/index.ts';
import type { Path } from '../../../../core/paths/index.ts';
import type { File, Lease, TreeState, View } from '../../../../core/tree/index.ts';
import type { ConnectionReport } from '../../../../protocol/native/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import type { DescribeHolders } from './holder-names.ts';

/** The permissions of a viewer that is not an operator. */
type ViewerScope = {
  readonly mayRead: (path: Path) => boolean;
  readonly maySeeLease: (lease: Pick<Lease, 'owner'>) => boolean;
};

/** The access of the pages that use one secret. */
export type ViewerAccess = Pick<ReportContext, 'connections'> & {
  /** The node, filtered by the secret's permissions. */
  readonly node: ClientNode;
  readonly scope: () => ViewerScope | null;
  readonly describeHolders: DescribeHolders;
};

/** The inputs of a report, all at one revision. */
export type ReportContext = {
  /** The files that the viewer may read. */
  readonly view: View;
  /** Unfiltered: check each lease against `scope`, and read its files from `view`. */
  readonly state: Pick<TreeState, 'leases' | 'leaseBytes' | 'etcd'>;
  /** `null` for an operator. */
  readonly scope: ViewerScope | null;
  readonly connections: () => Iterable<ConnectionReport>;
  /** See `shouldRankByMemory`. */
  readonly isMemoryFullest: () => boolean;
  readonly previewValue: (path: string, file: File) => string;
  readonly getHolderName: (path: string, file: File) => string;
};

/** Shortens text that a client supplied, to bound the size of a row. */
export const truncateText = (text: string): string =>
  text.length > limits.webReportTextMax ? `${text.slice(0, limits.webReportTextMax)}…` : text;
