// node test/release/write-surface.js: writes the reports in surface/ from the released commit.
// Needs `npm ci --prefix test/interop`.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { DeclaredSurface } from './declared-surface.js'
import { buildRelease, entryPoints } from './released-build.js'
import { REPORTS, runtimeSurface } from './surface.js'

/** Implementation types that the declarations expose by accident. */
const OPAQUE = [
  // The class behind `SqliteDatabase`, which is reported itself.
  /^fenbu\/transaction value openSqlite \(\)$/,
  // The server's side of each operation. Callers use `CallableOperation`.
  /^fenbu\/coordination value operations \.\w+$/,
]

const ts = createRequire(new URL('../interop/package.json', import.meta.url))('typescript5')
const release = await buildRelease()
writeFileSync(
  REPORTS.declared,
  `${new DeclaredSurface(ts, entryPoints(release)).report(OPAQUE).join('\n')}\n`,
)
writeFileSync(REPORTS.runtime, `${(await runtimeSurface(release)).join('\n')}\n`)
