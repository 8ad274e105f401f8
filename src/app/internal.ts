// For `fenbu console` and `fenbu/nestjs`, which take the URLs and variables of `connect`.
export { targetsOfEnvironment } from './environment.ts'
export { NO_ENGINES, resolveTargets } from './targets.ts'
