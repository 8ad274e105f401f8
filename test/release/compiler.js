import { createRequire } from 'node:module'

const checker = createRequire(import.meta.url).resolve('@arethetypeswrong/core')

/**
 * TypeScript 5, which reads the package's declarations, because TypeScript 7 has no stable JavaScript API. It is the copy that
 * `@arethetypeswrong/cli` installs: a second compiler in package.json would compete with the first for the command `tsc`.
 */
export const ts = createRequire(checker)('typescript')
