// `bundle.js` replaces some compiled modules while the package is packed, and saves each beside its replacement.
import { existsSync, readFileSync, renameSync } from 'node:fs'

export const SAVED_SUFFIX = '.compiled'
/** The last line of each replacement. */
export const BUNDLED_MARK = '// Bundled by scripts/bundle.js.'

/** Puts a saved module back, unless the compiler has written a newer one since an interrupted `npm pack`. */
export function restore(saved) {
  const module = saved.slice(0, -SAVED_SUFFIX.length)
  if (!existsSync(module) || readFileSync(module, 'utf8').includes(BUNDLED_MARK)) renameSync(saved, module)
}
