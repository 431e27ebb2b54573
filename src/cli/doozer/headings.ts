// The commands under each heading of the help, in its order.
import type { Command } from 'commander';
import { addAccessCommand } from './access/declare.ts';
import { addBackupCommand } from './backup/declare.ts';
import { addClientsCommand } from './clients/declare.ts';
import { addConfigCommand } from './config/declare.ts';
import { addCpCommand, addMvCommand } from './copy/declare.ts';
import { addDuCommand } from './du/declare.ts';
import { addEditCommand } from './edit/declare.ts';
import { addEtcdCommand } from './etcd/declare.ts';
import { addExportCommand } from './export/declare.ts';
import { addFindCommand } from './find/declare.ts';
import { addGatewayCommand } from './gateway/declare.ts';
import { addHistoryCommand } from './history/declare.ts';
import { addImportCommand } from './import/declare.ts';
import { addInitCommand } from './init/declare.ts';
import { addJobsCommand } from './jobs/declare.ts';
import { addKeysCommand } from './keys/declare.ts';
import { addLeaseCommand } from './leases/declare.ts';
import { addElectCommand, addLockCommand, addLocksCommand } from './lock/declare.ts';
import { addLogLevelCommand } from './log-level/declare.ts';
import { addLostKeysCommand } from './lost-keys/declare.ts';
import { addLsCommand, addTreeCommand } from './ls/declare.ts';
import {
  addDemoteCommand,
  addFinishUpgradeCommand,
  addKickCommand,
  addMembersCommand,
  addPromoteCommand,
  addTransferCommand,
} from './members/declare.ts';
import { addPutCommand } from './put/declare.ts';
import { addQuotaCommand } from './quota/declare.ts';
import {
  addCatCommand,
  addGetCommand,
  addRevCommand,
  addSelfCommand,
  addStatCommand,
} from './read/declare.ts';
import { addRegisterCommand } from './register/declare.ts';
import { addRmCommand } from './rm/declare.ts';
import { addRouteCommand } from './route/declare.ts';
import { addRunCommand } from './run/declare.ts';
import { addServicesCommand } from './services/declare.ts';
import { addStatusCommand } from './status/declare.ts';
import type { Act } from './subcommand.ts';
import { addTxnCommand } from './txn/declare.ts';
import { addUndoCommand } from './undo/declare.ts';
import { addWaitCommand } from './wait/declare.ts';
import { addWatchCommand } from './watch/declare.ts';
import {
  addAddCommand,
  addDelCommand,
  addNopCommand,
  addSetCommand,
  addTouchCommand,
} from './write/declare.ts';

/** The main commands that scripts call most often. launch/launch.ts lists their names. */
export function addFrequentCommands(program: Command, act: Act): void {
  program.commandsGroup('Main commands:');
  addPutCommand(program, act);
  addCatCommand(program, act);
  addLsCommand(program, act);
  addRmCommand(program, act);
  addWatchCommand(program, act);
  addLockCommand(program, act);
}

export function addMainCommands(program: Command, act: Act): void {
  program.commandsGroup('Main commands:');
  addConfigCommand(program, act);
  addHistoryCommand(program, act);
  addUndoCommand(program, act);
  addStatusCommand(program, act);
  addMembersCommand(program, act);
}

export function addFileCommands(program: Command, act: Act): void {
  program.commandsGroup('Read and write files:');
  addTreeCommand(program, act);
  addCpCommand(program, act);
  addMvCommand(program, act);
  addEditCommand(program, act);
  addStatCommand(program, act);
  addTouchCommand(program, act);
  addTxnCommand(program, act);
  addWaitCommand(program, act);
  addRevCommand(program, act);
}

export function addCoordinationCommands(program: Command, act: Act): void {
  program.commandsGroup('Coordinate programs:');
  addLocksCommand(program, act);
  addJobsCommand(program, act);
  addElectCommand(program, act);
  addLeaseCommand(program, act);
  addKeysCommand(program, act);
}

export function addServiceCommands(program: Command, act: Act): void {
  program.commandsGroup('Run and find services:');
  addRunCommand(program, act);
  addRegisterCommand(program, act);
  addServicesCommand(program, act);
  addRouteCommand(program, act);
  addGatewayCommand(program, act);
}

export function addClusterCommands(program: Command, act: Act): void {
  program.commandsGroup('Inspect the cluster:');
  addClientsCommand(program, act);
  addDuCommand(program, act);
  addLogLevelCommand(program, act);
  addSelfCommand(program, act);
  program.commandsGroup('Change the cluster:');
  addInitCommand(program, act);
  addAccessCommand(program, act);
  addQuotaCommand(program, act);
  addPromoteCommand(program, act);
  addDemoteCommand(program, act);
  addKickCommand(program, act);
  addTransferCommand(program, act);
  addFinishUpgradeCommand(program, act);
  addLostKeysCommand(program, act);
}

export function addDataCommands(program: Command, act: Act): void {
  program.commandsGroup('Move and recover data:');
  addExportCommand(program, act);
  addImportCommand(program, act);
  addBackupCommand(program, act);
  addEtcdCommand(program, act);
}

export function addOriginalCommands(program: Command, act: Act): void {
  program.commandsGroup('Commands of the original doozer:');
  addAddCommand(program, act);
  addSetCommand(program, act);
  addGetCommand(program, act);
  addDelCommand(program, act);
  addFindCommand(program, act);
  addNopCommand(program, act);
}
