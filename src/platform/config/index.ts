export { compactJson, JSON_BYTES_MAX } from './compact-json.ts'
export { readInput, tooLarge } from './input.ts'
export { parseJsonText } from './json-text.ts'
export { parseDuration, parseSize } from './quantities.ts'
