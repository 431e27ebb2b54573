// The columns of the table: the states of a cluster of three voters, numbered from 0.

/** The operations from which the states are made. */
export type Cluster = {
  /** Ends the nodes without notice. */
  kill(...nodes: number[]): Promise<void>;
  /** Starts the nodes with their data. Does not wait for a leader. */
  start(...nodes: number[]): Promise<void>;
  /** Deletes the data of a stopped node, and starts it so that it joins the others. */
  joinEmpty(node: number): Promise<void>;
  /** Drops everything between clients and nodes, and closes no connection. */
  setSilent(isSilent: boolean): Promise<void>;
  /** Ends the sessions and leases of all clients, while the cluster keeps running. */
  expireSessions(): Promise<void>;
  /** With all nodes stopped, starts a new epoch from the state that the cluster had before the rows began. */
  restore(): Promise<void>;
  /** With all nodes stopped, starts another, empty cluster at the same addresses. */
  bootstrapAgain(): Promise<void>;
  /** Lets enough time pass for requests to time out. */
  outlastRequests(): Promise<void>;
  /** Resolves when every node serves reads of the latest state. */
  untilServing(): Promise<void>;
};

export type State = {
  /** The data that the cluster has afterwards: all, what it had before the rows began, or none. */
  readonly retains: 'all' | 'earlier' | 'nothing';
  readonly enter: (cluster: Cluster) => Promise<void>;
  readonly leave?: (cluster: Cluster) => Promise<void>;
};

export const states = {
  'no majority': {
    retains: 'all',
    enter: (cluster) => cluster.kill(1, 2),
    leave: (cluster) => cluster.start(1, 2),
  },
  'every node down': {
    retains: 'all',
    enter: (cluster) => cluster.kill(0, 1, 2),
    leave: (cluster) => cluster.start(0, 1, 2),
  },
  'one node back': {
    retains: 'all',
    enter: async (cluster) => {
      await cluster.kill(0, 1, 2);
      await cluster.start(0);
    },
    leave: (cluster) => cluster.start(1, 2),
  },
  'an empty node joins': {
    retains: 'all',
    enter: async (cluster) => {
      await cluster.kill(0);
      await cluster.joinEmpty(0);
    },
  },
  'a silent network': {
    retains: 'all',
    enter: (cluster) => cluster.setSilent(true),
    leave: (cluster) => cluster.setSilent(false),
  },
  'an expired session': { retains: 'all', enter: (cluster) => cluster.expireSessions() },
  'an earlier state restored': {
    retains: 'earlier',
    enter: async (cluster) => {
      await cluster.kill(0, 1, 2);
      await cluster.restore();
    },
  },
  'a new cluster at the same addresses': {
    retains: 'nothing',
    enter: async (cluster) => {
      await cluster.kill(0, 1, 2);
      await cluster.bootstrapAgain();
    },
  },
} satisfies Record<string, State>;

export type Column = State & {
  readonly name: keyof typeof states;
  /** When the state is entered, relative to the call. */
  readonly moment: 'before' | 'during';
};

export const columns = Object.entries(states).flatMap(([name, state]) =>
  ['before', 'during'].map((moment) => ({ ...state, name, moment }) as Column),
);
