import { type ClusterError, noBytes } from '../../../../base/index.ts';
import type { Event, File, Stat } from '../../../../core/tree/index.ts';
import {
  type DoozerError,
  type DoozerResponse,
  doozerErrors,
  doozerFlags,
  emptyDoozerResponse,
} from '../../../../protocol/legacy/index.ts';
import { estimates } from '../memory/estimates.ts';
import { type LegacyRefusal, toLegacyError } from './errors.ts';

/*
 * Constructors for legacy protocol responses. Each echoes the request's tag, or omits it if the
 * request had none. Zero and empty fields are included wherever the original doozerd sends them.
 */

type Tag = number | null;

export const okResponse = (tag: Tag): DoozerResponse => ({ ...emptyDoozerResponse, tag });

export const revResponse = (tag: Tag, rev: number): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  rev,
});

export const valueResponse = (tag: Tag, value: Uint8Array): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  value,
});

/** The response to GET. A missing file is not an error: it has revision 0 and an empty value. */
export const fileResponse = (tag: Tag, file: File | null): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  rev: file === null ? 0 : file.changed,
  value: file === null ? noBytes : file.body,
});

/**
 * The response to STAT. A directory has revision -2. A missing path is not an error: its length and
 * revision are 0.
 */
export function statResponse(tag: Tag, stat: Stat): DoozerResponse {
  switch (stat.kind) {
    case 'file':
      return { ...emptyDoozerResponse, tag, rev: stat.revision, len: stat.length };
    case 'directory':
      return { ...emptyDoozerResponse, tag, rev: directoryRev, len: stat.childCount };
    case 'missing':
      return { ...emptyDoozerResponse, tag, rev: 0, len: 0 };
  }
}

const directoryRev = -2;

/** The response to GETDIR. */
export const nameResponse = (tag: Tag, name: string): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  path: name,
});

/** The response to WALK. */
export const matchResponse = (tag: Tag, path: string, file: File): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  flags: doozerFlags.set,
  rev: file.changed,
  path,
  value: file.body,
});

/** The response to WAIT. */
export const eventResponse = (tag: Tag, event: Event): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  flags: getEventFlags(event),
  rev: event.revision,
  path: event.path,
  value: event.body,
});

export const refusalResponse = (tag: Tag, refusal: LegacyRefusal): DoozerResponse => ({
  ...emptyDoozerResponse,
  tag,
  errCode: refusal.code,
  errDetail: refusal.detail,
});

export const errorCodeResponse = (tag: Tag, name: Exclude<DoozerError, 'OTHER'>): DoozerResponse =>
  refusalResponse(tag, { code: doozerErrors[name], detail: null });

export const errorResponse = (tag: Tag, error: ClusterError): DoozerResponse =>
  refusalResponse(tag, toLegacyError(error));

/** Returns the memory of a response until it is encoded. */
export const estimateResponse = ({ errDetail, path, value }: DoozerResponse): number =>
  estimates.responseItem + (path?.length ?? 0) + (value?.length ?? 0) + (errDetail?.length ?? 0);

function getEventFlags(event: Event): number {
  switch (event.kind) {
    case 'set':
      return doozerFlags.set;
    case 'delete':
      return doozerFlags.deleted;
    case 'nop':
      return 0;
  }
}
