// The synchronous readers, which load the decoder of text. `index.ts` loads it only when it parses a file.
export { readKeyFile } from './key-file.ts'
export { decodeStream, decodeText } from './text.ts'
