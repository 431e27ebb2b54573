import type { Client } from '../../../client/index.ts';
import type { ClusterRunState } from '../../../operations/runs.ts';
import type { CommandContext } from '../subcommand.ts';

/** The connection timeout. It is short, because a user is waiting for the status. */
const openTimeoutMs = 1500;

/** Runs `work` with a short-lived client. @throws ClusterError */
export async function withTemporaryClient<T>(
  { addHint, connectOptions }: CommandContext,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { connect } = await import('../../../client/connect/index.ts');
  await using client = await connect({ ...(await connectOptions()), openTimeoutMs }).catch(
    (error: unknown) => {
      throw addHint(error);
    },
  );
  return await work(client);
}

/** Returns the titled status rows of the choice that any machine can make. */
export const choiceRows = ({ choice }: ClusterRunState): readonly (readonly [string, string])[] =>
  choice === undefined
    ? []
    : [
        ['waiting', choice.problem],
        ['choice', `to ${choice.effect}: \`${choice.command}\``],
      ];

export const isEmpty = ({ instances, queue }: ClusterRunState): boolean =>
  queue.length + instances.length === 0;

/** Returns the titled status rows that describe the run across machines. */
export function clusterRunRows(
  name: string,
  { instances, queue }: ClusterRunState,
): readonly (readonly [string, string])[] {
  const [first, ...waiting] = queue.map((holder) => holder.replace(' ', ', process '));
  const shown = instances.map(
    ({ address, reason, state }) => `${address} ${state}${reason && `: ${reason}`}`,
  );
  return [
    ...(first === undefined ? [] : [['runs on', first] as const]),
    ...(waiting.length === 0 ? [] : [['standing by', waiting.join('; ')] as const]),
    ...(shown.length === 0 ? [] : [['service', shown.join('; ')] as const]),
    ...instances
      .filter(({ isOut }) => isOut)
      .map(
        ({ id }) =>
          [
            'weight',
            `${id} has a weight of 0, so it gets no requests: \`doozer services --weight 100 ${name} ${id}\``,
          ] as const,
      ),
  ];
}
