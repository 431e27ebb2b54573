import { ClusterError } from '../../base/index.ts';
import { CliError } from '../output/cli-error.ts';

/** Returns an error handler that explains why a node of an earlier release cannot do `action`. */
export const explainOlderNode =
  (action: string) =>
  (error: unknown): never => {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_UNKNOWN_VERB') throw error;
    throw new CliError(
      `Error: cannot ${action}: the node's release is too old for this command; upgrade the node`,
    );
  };
