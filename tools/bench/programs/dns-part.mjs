// Runs the gateway's DNS server alone. Arguments: `ADDRESS SERVICES INSTANCES`, where INSTANCES is
// per service.
import { loadModule } from '../load-module.mjs';
import { logger, tableOf } from './gateway-table.mjs';

const { DnsServer } = await loadModule('agent/gateway', 'dns.ts');
const [address, services, instancesEach] = process.argv.slice(2);
const instances = Array.from({ length: services * instancesEach }, (_, i) => ({
  service: `web-${i % services}`,
  address: `10.1.${i >> 8}.${i & 0xff}:8080`,
}));
await new DnsServer({ directory: tableOf(instances), domain: 'doozer', logger }).listen(address);
console.log('ready');
