#!/usr/bin/env node
require('../dist/lib/launch.cjs').launch('doozer', process.argv.slice(2));
