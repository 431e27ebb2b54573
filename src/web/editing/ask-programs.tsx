// Shows the objection of a program to a change, and lets the user override it.

import type { Objection } from '../client/programs.ts';
import { formatPath } from '../etcd-keys.ts';
import { renderLines } from '../programs.tsx';
import { confirmAction } from './confirm.tsx';

export const renderObjection = ({ details, summary }: Objection, outcome = 'Not saved') => (
  <div class="message bad objection">
    <b>
      {outcome}: {summary}
      {summary.endsWith('?') ? '' : '.'}
    </b>
    {renderLines(details)}
  </div>
);

/** Resolves with true if no program objects to a change at `path`, or the user overrides it. */
export const confirmDespite = async (
  verb: string,
  path: string,
  objection: Objection | null,
): Promise<boolean> =>
  objection === null ||
  confirmAction({
    title: `${verb} ${formatPath(path)} anyway?`,
    body: [renderObjection(objection, 'Not changed'), <p>{objection.warning}</p>],
    action: `${verb} anyway`,
    isDestructive: true,
    run: async () => null,
  });
