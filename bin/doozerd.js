#!/usr/bin/env node
require('../dist/lib/launch.cjs').launch('doozerd', process.argv.slice(2));
