// The parts that load no client, for commands that must start quickly.
export { CLI_ERRORS, cliError } from './cli-errors.ts'
export { INSPECT_ERRORS } from './errors.ts'
export { readable } from './values.ts'
export { hexadecimal, statForJson } from './znode-stat.ts'
