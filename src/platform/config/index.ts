export { readInput, tooLarge } from './input.ts'
export { parseJsonText } from './json-text.ts'
export { parseDuration, parseSize } from './quantities.ts'
