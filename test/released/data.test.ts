import { describeSamples } from './sample-runner.ts';

describeSamples('quick');
