// Configuration that follows each change, without a restart. During an outage of the cluster the last values apply.
//
//   doozer put /config/shop/currency '"EUR"'
//   doozer put /config/shop/discount 0.1
//   node config.mjs
import { connect } from 'doozer';

const client = await connect();

const defaults = { currency: 'USD', discount: 0 };
/** Read this where it is needed; a copy would not be updated. */
const config = { ...defaults };

function take(files) {
  for (const name of Object.keys(config)) {
    const file = files.get(`/config/shop/${name}`);
    try {
      config[name] = file === undefined ? defaults[name] : file.json();
    } catch (error) {
      // Keep the last valid value if the new one is not valid JSON.
      console.error(`${name} stays ${JSON.stringify(config[name])}: ${error.message}`);
    }
  }
  console.log('configuration:', JSON.stringify(config));
}

const changes = client.follow('/config/shop/*');
take((await changes.next()).value);

// The configuration is loaded: a server would start to listen here.
process.once('SIGTERM', () => client.close());

// Runs alongside the rest of the program, until the client is closed.
for await (const files of changes) take(files);
