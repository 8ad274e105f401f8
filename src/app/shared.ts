// For `fenbu console`, which takes the URLs and variables of `connect`.
export { targetsOfEnvironment } from './engines/environment.ts'
export { resolveTargets } from './engines/targets.ts'
