// Configuration that follows each change, without a restart. After an invalid change, and during an outage of the
// cluster, the last valid values apply.
//
//   echo 'currency: EUR' | doozer config apply /config/shop.yaml
//   node config.mts
//   doozer config set /config/shop.yaml discount 0.1
import { connect } from 'doozer';
import { z } from 'zod';

const schema = z.object({
  currency: z.string().default('USD'),
  discount: z.number().min(0).max(1).default(0),
});

const client = await connect();
const config = await client.config('/config/shop.yaml', schema, {
  onError: (error) => console.error(`the configuration stays as it is: ${error.message}`),
});

// A server would start to listen here, and read `config.value` for each request.
process.once('SIGTERM', () => client.close());

for await (const value of config.changes()) console.log('configuration:', JSON.stringify(value));
