// Flags of `doozer` that more than one command uses. A flag of a single command is declared in that command's file.
import type { Flag } from './flag-table.ts';
import { numberValidator } from './numbers.ts';

export const defaultUri = 'doozer:?ca=127.0.0.1:8046';

/** Flags that apply to every command. */
export const globalFlags: readonly Flag[] = [
  {
    name: 'a',
    value: 'uri',
    text: 'the cluster to use, "doozer:?ca=HOST:PORT"; with TLS "doozers:?ca=HOST:PORT"',
    byDefault: defaultUri,
  },
  {
    name: 'b',
    value: 'uri',
    text: 'the cluster in which the "cn" of -a is looked up',
  },
  {
    name: 'json',
    value: null,
    text: 'print JSON, one value a line, also of what went wrong',
  },
  {
    name: 'h',
    value: null,
    text: 'print help: this, or that of the command before it',
  },
  { name: 'v', value: null, text: 'print the version' },
];

export const revisionFlag: Flag = {
  name: 'r',
  value: 'rev',
  text: 'the revision to start from (default -1, the current one)',
  validate: numberValidator('r'),
};

export const timeoutFlag: Flag = {
  name: 't',
  value: 'duration',
  text: 'give up waiting after this time, such as 300ms or 1m30s (default 0, never; 15s for changes of members)',
  validate: numberValidator('t'),
};

export const lengthFlag: Flag = {
  name: 'length',
  value: 'duration',
  text: 'how long it lasts without a keep-alive (default 15s; register, and run without -one: 10s)',
  validate: numberValidator('length'),
};

export const graceFlag: Flag = {
  name: 'grace',
  value: 'duration',
  text: 'time for the program to end by itself (default a third of -length; run: 10s)',
  validate: numberValidator('grace'),
};

export const leaseFlag: Flag = {
  name: 'lease',
  value: 'id',
  text: 'the lease with whose end the file is deleted',
  validate: numberValidator('lease'),
};

export const atFlag: Flag = {
  name: 'at',
  value: 'when',
  text: 'a time, such as "2026-12-01 10:00", or a revision (default the newest state)',
};

export const backupKeyFlag: Flag = {
  name: 'backup-key',
  value: 'file',
  text: 'the key that encrypts the backup; run: what -keep stores',
};

export const startFlag: Flag = {
  name: 'start',
  value: 'value',
  text: 'the first key of a new space of the form short (default 1); run: how long the program may take to start (default 5m)',
};

export const checkFlag: Flag = {
  name: 'check',
  value: 'check',
  text: 'how to check whether it can take requests: tcp, http:/path, https:/path or none (default tcp)',
};

export const advertiseFlag: Flag = {
  name: 'advertise',
  value: 'host',
  text: 'where others reach it, HOST or HOST:PORT (default the address)',
};

export const idFlag: Flag = {
  name: 'id',
  value: 'name',
  text: 'its name among the instances of the service (default made of the address)',
};

export const tagFlag: Flag = {
  name: 'tag',
  value: 'tag',
  text: 'a label of instances, such as blue (register, run: may be repeated)',
};

export const portFlag: Flag = {
  name: 'port',
  value: 'name=port',
  text: 'one more port, such as metrics=9090; may be repeated; run: also the port where it answers, such as 8080',
};

export const metaFlag: Flag = {
  name: 'meta',
  value: 'name=text',
  text: 'a property of the instance, such as zone=a; may be repeated',
};

export const adminFlag: Flag = {
  name: 'admin',
  value: 'addr',
  text: "the gateway's own port, for /services, /metrics, /livez, and /readyz, which is 200 once it knows the services (default 127.0.0.1:8047; a gateway uses a free port if that is in use)",
};

export const yesFlag: Flag = {
  name: 'yes',
  value: null,
  text: 'do not ask for confirmation; backup: encrypt the objects instead of listing them',
};

export const forceFlag: Flag = {
  name: 'force',
  value: null,
  text: 'try what may cost the cluster its majority, or a client its secret',
};
