import { Command } from 'commander';
import { type Flag, toCommanderOption } from '../arguments/flags.ts';
import { doozerdFlagTable, settingSpecs, variableName } from './names.ts';

const helpWidth = 120;

export const doozerdExamples = `  doozerd
  doozerd --config prod.yaml
  doozerd --cluster prod --data-dir data --listen 10.0.0.1 --secret-file secret --seed 10.0.0.1,10.0.0.2,10.0.0.3
  doozerd --cluster prod --data-dir data --listen 10.0.0.4 --secret-file secret --join 10.0.0.1
  DOOZERD_LOG_LEVEL=debug doozerd --config /etc/doozer/doozerd.yaml --print-config`;

const secretVariables = settingSpecs
  .filter(({ secret }) => secret === 'whole')
  .map(
    ({ name, description, variable }) =>
      `  ${variableName(name).padEnd(30)}${description}${variable ? `; also ${variable}` : ''}`,
  );

const originalNames = settingSpecs.flatMap(({ aliases: [alias = ''] = [], name }) =>
  alias.length > 1 ? [`  ${`--${alias}`.padEnd(14)}--${name}`] : [],
);

export const doozerdNotes = `
Each option can also be set with a variable, such as DOOZERD_DATA_DIR for --data-dir, or with a key in the --config file,
such as "data-dir". A flag takes precedence over a variable, and a variable over the file. A time without a unit is in
seconds. A long option is also accepted with a single dash, and under its name in the original doozer:
${originalNames.join('\n')}

Commands for a data directory that no node is running on (see "doozerd COMMAND --help"):
  doozerd check DIR      reports the contents of a data directory and any damage, without changing it. Exit status
                         0: intact, 1: damaged but usable, 2: unusable
  doozerd new-epoch DIR  makes this node the only voter of a new epoch of the cluster. Use it after losing a majority
                         of the voters, or part of a sole voter's log. Writes that this node lacks are lost
                         permanently. Without --yes, only shows the plan. Rejected while another member runs,
                         or if the backup has other writes. After a start from disk images, add --force for the
                         real cluster, or --copy for a copy
  doozerd restore DIR    creates a data directory from a backup, for an independent copy of the cluster or, with
                         --replace, for the successor of a lost cluster

Signals:
  SIGTERM, SIGINT  shut down gracefully; a second signal exits immediately
  SIGHUP           with TLS, reload the certificates; without TLS, shut down if started on a terminal
  SIGUSR1          ignored: it does not open Node's debugger
  SIGUSR2          toggle debug logging

Environment:
  DOOZERD_OPTION                the value of an option, such as DOOZERD_LISTEN or DOOZERD_CONFIG
  DOOZERD_BOOT_URI              the boot cluster; also DOOZER_BOOT_URI
  DOOZER_CODE_CACHE             the absolute path of the directory for compiled code, or "off"; default ~/.cache/doozer
${secretVariables.join('\n')}
`;

/** Formats the usage line, description and options of `doozerd` or one of its commands. */
export function formatHelp(usage: string, description: string, flags: readonly Flag[]): string {
  const program = new Command('doozerd')
    .usage(usage)
    .description(description)
    .helpOption(false)
    .configureHelp({ helpWidth });
  for (const flag of flags) program.addOption(toCommanderOption(flag));
  return program.helpInformation();
}

/** Returns the output of `doozerd --help`. */
export function doozerdUsage(): string {
  const options = formatHelp('[options]', 'Runs one node of a doozer cluster.', doozerdFlagTable);
  return `${options}\nExamples:\n${doozerdExamples}\n${doozerdNotes}`;
}
