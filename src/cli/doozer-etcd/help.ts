import { releaseVersion } from '../kit/version.ts';
import { type EtcdFlag, etcdFlags } from '../node-settings/etcd-flags.ts';

/** Has the lines of `etcd --version`, which installers parse. */
export const formatVersion = (etcdVersion: string): string => `etcd Version: ${etcdVersion}
Git SHA: none (doozer ${releaseVersion()})
Go Version: none (Node ${process.version})
Go OS/Arch: ${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}
`;

const listFlags = (treatment: EtcdFlag['treatment']): string =>
  etcdFlags
    .filter((flag) => flag.treatment === treatment)
    .map((flag) =>
      'reason' in flag ? `  --${flag.name.padEnd(38)}${flag.reason}` : `  --${flag.name}`,
    )
    .join('\n');

export const formatUsage = (): string => `Usage: doozer-etcd [flags]

Runs a doozer node with the flags, ETCD_ variables or --config-file of etcd 3.4 to 3.6. DOOZERD_ variables add the
options of doozerd, such as DOOZERD_BACKUP. See docs/etcd/doozer-etcd.md.

  --print-config  validate the flags, print the equivalent settings of doozerd, and exit
  --version       print the version
  -h, --help      print this help

Honoured:
${listFlags('honoured')}

Ignored, with a warning:
${listFlags('ignored')}

Refused, unless they have etcd's default value:
${listFlags('refused')}
`;
