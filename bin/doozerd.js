#!/usr/bin/env node
import { runDoozerd } from '../dist/lib/doozerd.js';

await runDoozerd(process.argv.slice(2));
