// For `fenbu/nestjs`, which starts and stops an application in Nest's phases.

export { DatabaseWork } from './capabilities/database-work.ts'
export type { ConnectedApp } from './connected-app.ts'
export { connectEngines } from './engines/connect-engines.ts'
export { targetsOfEnvironment } from './engines/environment.ts'
export { NO_ENGINES } from './engines/targets.ts'
