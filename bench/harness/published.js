import { execFileSync } from 'node:child_process'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Below the root, so that what the package needs is found. */
const PACKAGE = join(ROOT, '.fenbu', 'published')

/** The folder `dist` of the package as it is published, bundled afresh. */
export function publish() {
  rmSync(PACKAGE, { recursive: true, force: true })
  for (const part of ['package.json', 'dist', 'build', 'web/console/dist'])
    cpSync(join(ROOT, part), join(PACKAGE, part), { recursive: true })
  const dist = join(PACKAGE, 'dist')
  execFileSync(process.execPath, [join(ROOT, 'scripts/bundle.js'), PACKAGE])
  return dist
}
