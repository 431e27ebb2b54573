// Paragraphs that the help of several commands shares.

export const formatExamples = (lines: readonly string[]): string =>
  ['\nExamples:', ...lines].join('\n  ');

export const targetHelp = `If <target> is a directory or ends with a slash, the source keeps its name inside it. Existing files are replaced,
and for a directory the command that restores them is printed. If a running program rejects the change of its configuration,
or the change is too large for it to check, nothing is written, and the exit status is 1.`;

export const resultHelp = `Exit status 1 if <source> does not exist, or if another client changes an affected file meanwhile. With --json, prints
{"source": PATH, "target": PATH, "files": COUNT, "atomic": BOOLEAN}.`;

export const fileJsonHelp = `With --json, each line is {"path": PATH, "revision": REV, "created": REV, "lease": ID, "body": TEXT}. A body that is not
UTF-8 is in "bodyBase64" instead. A file with a TTL also has "leftMs", and its ID stands for its expiry.`;

export const checkHelp = `A configuration document is first checked by the running programs that follow it, as with "doozer config", and so is a
file of a configuration's directory. If one rejects the change, nothing is written, and the exit status is 1.`;

export const nodeHelp = `<node> is an id, an id prefix or an address (see "doozer members"). --timeout limits the wait (default 15s); after a timeout,
the change may still take effect.
`;

export const byHelp = `"by": {"name": NAME, "address": ADDRESS, "time": TIME} is added if the writer is known.`;

export const globAndRecordHelp = `In <glob>, ? matches one character other than a slash, * matches zero or more such characters, and ** matches zero or
more characters including slashes. Every other character matches itself.

A record has the form

  PATH REV WORD LEN
  BODY

where WORD is set, del, or empty for a nop, and LEN is the length of BODY in bytes. BODY may contain newlines, so use LEN
to find its end. With --json, a record is one line:

  {"path": PATH, "revision": REV, "event": "set", "body": TEXT}

where "event" is set, del or nop. Only a set has a body, and a body that is not UTF-8 is in "bodyBase64".
${byHelp}`;

export const reconnectHelp = `If no node is reachable, also at the start, it keeps retrying, and reports the outage after a few seconds and the
recovery on standard error. A wrong secret or certificate at the start is an error.`;
