// For `fenbu/nestjs`, which starts and stops an application in Nest's phases.
export { connectEngines } from './connect-engines.ts'
export type { ConnectedApp } from './connected-app.ts'
export { DatabaseWork } from './database-work.ts'
export { targetsOfEnvironment } from './environment.ts'
export { NO_ENGINES } from './targets.ts'
