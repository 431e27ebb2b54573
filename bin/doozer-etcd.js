#!/usr/bin/env node
require('../dist/lib/launch.cjs').launch('doozerd', ['as-etcd', ...process.argv.slice(2)]);
