import { describeScenarios } from '../../support/datadriven.ts';
import { createScenarioHandlers } from './support/scenario.ts';

describeScenarios(new URL('../../scenarios/raft/', import.meta.url), createScenarioHandlers);
