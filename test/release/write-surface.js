// node test/release/write-surface.js: writes the reports of the latest release to surface/COMMIT.
import { mkdirSync, writeFileSync } from 'node:fs'
import { DeclaredSurface } from './declared-surface.js'
import { buildRelease, entryPoints, LATEST_RELEASE } from './released-build.js'
import { reportsOf, runtimeSurface } from './surface.js'

/** Implementation types that the declarations expose by accident. */
const OPAQUE = [
  // The class behind `SqliteDatabase`, which is reported itself.
  /^fenbu\/transaction value openSqlite \(\)$/,
  // The server's side of each operation. Callers use `CallableOperation`.
  /^fenbu\/coordination value operations \.\w+$/,
]

const release = await buildRelease(LATEST_RELEASE)
const reports = reportsOf(LATEST_RELEASE)
mkdirSync(new URL('.', reports.declared), { recursive: true })
writeFileSync(reports.declared, `${new DeclaredSurface(entryPoints(release)).report(OPAQUE).join('\n')}\n`)
writeFileSync(reports.runtime, `${(await runtimeSurface(release)).join('\n')}\n`)
