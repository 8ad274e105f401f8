import type { Thread } from './threads.ts'

/**
 * The code of each thread as a script. It is empty for Node, which loads the package's files. A bundler resolves
 * `#thread-code` to a generated module instead (`scripts/bundle.js`), because it does not copy those files.
 */
export const THREAD_CODE: Readonly<Partial<Record<Thread, string>>> = {}
