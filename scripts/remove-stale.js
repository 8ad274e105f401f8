// node scripts/remove-stale.js [DIST SRC]: removes and lists the files of DIST that have no source in SRC. The compiler
// never deletes its old output.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'

const [dist = 'dist', src = 'src'] = process.argv.slice(2)
const stale = readdirSync(dist, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile() && !entry.name.endsWith('.tsbuildinfo'))
  .map(({ parentPath, name }) => relative(dist, join(parentPath, name)))
  .filter((path) => !existsSync(join(src, path.replace(/\.(d\.ts|js)(\.map)?$/, '.ts'))))
for (const path of stale) {
  rmSync(join(dist, path))
  console.error(`removed ${path}`)
}
