import { releases } from '../../firedrills/support/released.ts';
import { describeUpgrades } from './rolling-upgrade.ts';

describeUpgrades(releases.slice(-1));
