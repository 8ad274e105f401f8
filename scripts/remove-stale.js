// node scripts/remove-stale.js [DIST SRC]: removes the files of DIST that have no source in SRC. The compiler never
// deletes its old output. It first puts back the compiled modules that `bundle.js` has replaced.
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { restore, SAVED_SUFFIX } from './replaced-modules.js'

const [dist = 'dist', src = 'src'] = process.argv.slice(2)
const THREAD_CODE = join('bundles', 'thread-code.cjs')

for (const path of readdirSync(dist, { recursive: true }))
  if (path.endsWith(SAVED_SUFFIX)) restore(join(dist, path))

const stale = readdirSync(dist, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile() && !entry.name.endsWith('.tsbuildinfo'))
  .map(({ parentPath, name }) => relative(dist, join(parentPath, name)))
  .filter(
    (path) => path !== THREAD_CODE && !existsSync(join(src, path.replace(/\.(d\.ts|js)(\.map)?$/, '.ts'))),
  )
for (const path of stale) rmSync(join(dist, path))

// Vitest resolves `#thread-code` to this file in a linked clone. Only the packed package has code in it (`bundle.js`).
if (existsSync(join(dist, 'platform/installation'))) {
  mkdirSync(join(dist, 'bundles'), { recursive: true })
  writeFileSync(join(dist, THREAD_CODE), 'exports.THREAD_CODE = {}\n')
}
