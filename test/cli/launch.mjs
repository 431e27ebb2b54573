// Runs a program as bin/ does: `node test/cli/launch.mjs doozer get /a`.
import { launch } from '../../dist/lib/launch.cjs';

const [program, ...words] = process.argv.slice(2);
launch(program === 'doozerd' ? program : 'doozer', words);
