// The parsers of values alone, for a server's start, which need not load the code that reads files.
export { parseDuration, parseSize } from './quantities.ts'
