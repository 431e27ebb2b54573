/**
 * Returns true for the files of `doozer run`. A supervisor recognises its own start by the revision of
 * `data`, so even a write of the same value makes it load older data over its own.
 */
export const isSupervisorRecord = (path: string): boolean =>
  /^\/run\/[^/]+\/((data|last|status)$|(lock|restart|env-restart)\/)/.test(path);
