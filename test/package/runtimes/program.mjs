// Loads the library with both `import` and `require`, which must give the same classes.
import assert from 'node:assert';
import * as doozer from 'doozer';
import required from './required.cjs';
import scenario from './scenario.cjs';

assert.strictEqual(required.ClusterError, doozer.ClusterError);
scenario(doozer, process.argv[2]);
