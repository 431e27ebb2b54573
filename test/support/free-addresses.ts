// Addresses for servers whose port must be known before they start. The system never assigns these
// ports itself. Any other server should listen on port 0.
export { freeAddresses as findFreeAddresses } from '../../firedrills/support/processes.ts';
