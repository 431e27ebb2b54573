// doozer-protocol(7), for authors of clients. The numbers come from the protocol module, and the
// limits from src/base.
import { limits } from '../../src/base/index.ts';
import {
  type DoozerError,
  type DoozerVerb,
  doozerErrors,
  doozerFlags,
  doozerVerbs,
} from '../../src/protocol/legacy/index.ts';
import { body, bold, definition, page, seeAlso } from './roff.ts';

const description = `The legacy doozer protocol, which clients have used since 2011. It runs over TCP and has no handshake, version
negotiation or heartbeat. One connection carries any number of concurrent requests.`;

const framing = `In both directions, a frame is a four-byte, signed, big-endian length followed by a Protocol Buffers (proto2) message
of that length. Length 0 is an empty message. The server closes the connection without a response if the length is negative
or above ${limits.frameBytesMax}, or if the message cannot be decoded.

The server writes each response in one piece. Clients should do the same, and disable Nagle's algorithm.`;

const request = `  1  tag int32, any number
  2  verb enum
  4  path string: a path or, for WAIT and WALK, a glob
  5  value bytes
  6  other_tag int32, unused
  7  offset int32
  9  rev int64

All fields are optional, and an absent field differs from zero. Unknown fields are ignored. If a field is repeated, the
last value is used. A negative int32 may be encoded in five or ten bytes.`;

const response = `  1    tag int32, copied from the request; absent if the request had none
  2    flags int32, for WAIT and WALK: ${doozerFlags.set} if the file was set, ${doozerFlags.deleted} if it was deleted, otherwise 0
  3    rev int64
  5    path string
  6    value bytes
  8    len int32
  100  err_code enum, absent on success
  101  err_detail string, only with OTHER

An error response contains only tag, err_code and err_detail.`;

const order = `The server starts requests in the order of arrival. Responses to REV, SELF, ACCESS and immediately rejected requests keep
that order; all others are sent when they are ready. Clients match responses to requests by tag. The server only echoes
the tag, so concurrent requests need different tags.

A GET that is pipelined after a SET on the same connection may therefore return the old value. Wait for the response to
the SET first.`;

const verbTexts: Readonly<Record<DoozerVerb, string>> = {
  GET: 'Takes path and optionally rev. Returns the rev and value of the file, or rev 0 and an empty value if it is missing. Fails with ISDIR for a directory.',
  SET: 'Takes path, rev and optionally value. Writes the file if its revision is rev or less; rev 0 requires that it does not exist, and -1 matches any revision. Returns the new rev. Errors: REV_MISMATCH, BAD_PATH, ISDIR, NOTDIR.',
  DEL: 'Takes path and rev, as for SET. Deletes the file; a missing file is not an error. Returns nothing. Errors: REV_MISMATCH, BAD_PATH, ISDIR, NOTDIR.',
  REV: 'Takes no arguments. Returns the current revision in rev.',
  WAIT: 'Takes a glob in path, and rev. Waits for the first matching change at rev or later, and returns its path, rev, value and flags. It can be cancelled only by closing the connection. Errors: TOO_LATE, and OTHER for an invalid glob.',
  NOP: 'Takes no arguments. Advances the revision without changing a file, and returns nothing.',
  WALK: 'Takes a glob in path, offset, and optionally rev. Returns the path, value, rev and flags of the matching file at that offset in tree order, counting from 0. Errors: RANGE after the last file, and OTHER for an invalid glob.',
  GETDIR:
    'Takes path, offset and optionally rev. Returns in path the name of the entry at that offset, without a slash. Errors: RANGE after the last entry, NOENT, NOTDIR.',
  STAT: 'Optionally takes path and rev. Returns len and rev: the length and revision of a file, the number of entries and -2 for a directory, or 0 and 0 if the path does not exist.',
  SELF: 'Takes no arguments. Returns the id of the node in value.',
  ACCESS:
    'Takes a secret in value, which defaults to empty. Returns nothing. A wrong secret fails with OTHER "permission denied". The permissions apply to later requests on this connection.',
};

const errorTexts: Readonly<Record<DoozerError, string>> = {
  TAG_IN_USE: 'Never sent.',
  UNKNOWN_VERB: 'The verb is unknown or missing.',
  READONLY: 'Never sent, because every node accepts writes.',
  TOO_LATE: 'The revision has been compacted.',
  REV_MISMATCH: 'The file is newer than the rev of a SET or DEL.',
  BAD_PATH: 'The path of a SET or DEL is invalid.',
  MISSING_ARG: 'A required field is absent.',
  RANGE: 'The offset is negative or past the last entry.',
  NOTDIR: 'A directory was expected, but a file was found.',
  ISDIR: 'A file was expected, but a directory was found.',
  NOENT: 'The path of a GETDIR does not exist.',
  OTHER:
    'Any other error, described in err_detail. "permission denied" means that the client lacks a permission. A detail that starts with "outcome unknown" means that a write may have taken effect, or still may. After "no quorum" or "no leader", it has not.',
};

const revisions = `Every operation takes the next revision. A rejected one does too, and writes /ctl/err at that revision. A request with a
rev reads the state after that revision, and waits if the revision is in the future. A rev below 1 counts as 1. Nodes
retain the last ${limits.historyRevisions} revisions, or as set by "doozerd --history"; older ones fail with TOO_LATE. Without a rev, the
response reflects every write that was acknowledged to any client before the request arrived.

Three values are special: 0 is the revision of a missing file, -2 is that of a directory, and -1 in a request matches any
revision.`;

const paths = `A path is "/", or one or more components of the form "/NAME". A name consists of letters, digits, commas and the
characters . - _ : @ + = ~. A path has at most ${limits.pathBytesMax} bytes, and a body at most ${limits.valueBytesMax}. A directory exists as long as it
contains a file.

In a glob, ? matches one character other than a slash, * matches any number of such characters, and ** matches any number
of characters including slashes. "/**" matches everything, including "/", but "/a/**" does not match "/a".

Files are returned in tree order: depth first, with the names in a directory in byte order.`;

const howTo = `To list a directory or walk a glob, send REV, then request offsets 0, 1, 2 and so on at that rev until you get RANGE.

To watch, send WAIT at rev r. When it returns revision n, send WAIT at n + 1. After TOO_LATE, read the state again at the
current revision and continue from the next one.

To compare and swap, send GET, then SET with the rev from the response.

If a connection closes before the response to a SET, DEL or NOP arrives, the outcome is unknown. Read the state before you
retry. Every node accepts every request, so you can use any other node for this.`;

const bytes = `A GET of /a with tag 1, and its response with revision 5 and the value "hi":

  00 00 00 08  08 01  10 01  22 02 2f 61
  00 00 00 08  08 01  18 05  32 02 68 69`;

export const protocolPage = (version: string): string =>
  page(
    { name: 'doozer-protocol', section: 7, summary: 'the legacy doozer wire protocol', version },
    [
      ['DESCRIPTION', body(description)],
      ['FRAMES', body(framing)],
      ['REQUEST', body(request)],
      ['RESPONSE', body(response)],
      ['ORDER', body(order)],
      ['VERBS', numberedList(doozerVerbs, verbTexts)],
      ['ERRORS', numberedList(doozerErrors, errorTexts)],
      ['REVISIONS', body(revisions)],
      ['PATHS AND GLOBS', body(paths)],
      ['HOW TO', body(howTo)],
      ['EXAMPLE', body(bytes)],
      seeAlso('doozer(1)', 'doozerd(8)', 'doozer-uri(7)'),
    ],
  );

function numberedList<Name extends string>(
  numbers: Readonly<Record<Name, number>>,
  texts: Readonly<Record<Name, string>>,
): string {
  return Object.entries<number>(numbers)
    .map(([name, n]) => definition(`${bold(name)} ${n}`, texts[name as Name]))
    .join('\n');
}
