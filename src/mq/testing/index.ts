// For `fenbu/testing`, which must not load the client.
export { type RetryWait, registerTestServer, type TestServerEntry } from './test-servers.ts'
