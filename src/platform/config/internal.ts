// The limits and the parsers of values alone, for a server, which need not load the code that reads files.
export { jsonValuesMax, RAISE_HEAP } from './json-limits.ts'
export { parseDuration, parseSize } from './quantities.ts'
