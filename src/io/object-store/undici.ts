// Loaded on demand. A bundle can import the names of a package's file only statically.
export { Agent, fetch, ProxyAgent } from 'undici';
