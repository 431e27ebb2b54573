import { Complaint, status } from '../complaint.ts';

/** Creates a usage error for `doozer run`. */
export const misused = (what: string): Complaint =>
  new Complaint(`doozer: run: ${what}`, status.usage);
