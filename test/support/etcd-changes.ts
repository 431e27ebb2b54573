/** Returns the changes of one revision, which must not be below `compactRevision`. */
export const etcdChangesAt = ({ history }, revision: number) =>
  history.slice(history.findPosition(revision), history.findPosition(revision + 1));
