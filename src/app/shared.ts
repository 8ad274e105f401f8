// For `fenbu console`, which takes the URLs and variables of `connect`.
export { targetsOfEnvironment } from './environment.ts'
export { resolveTargets } from './targets.ts'
