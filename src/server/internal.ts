// For `fenbu/testing`, whose main thread only starts the server's thread and should not load the rest of the server.
export type { BrokerActivity } from './broker/internal.ts'
export { type ObservedServer, startObserved } from './embedded-server.ts'
export { SERVER_ERRORS, serverError } from './errors.ts'
export type { ReloadableServer } from './fenbu-server.ts'
export type { ServerFeature } from './options.ts'
