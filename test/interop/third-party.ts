import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const FOLDER = import.meta.dirname
/** The process that creates this directory installs; the others wait. */
const INSTALL_LOCK = join(FOLDER, 'node_modules.installing')
const POLL_MS = 100

/**
 * Loads a package of `test/interop`, and installs that directory's packages on first use. Several test files may call
 * it at once.
 */
export async function thirdPartyPackage(name: string): Promise<unknown> {
  const isThere = (): boolean => existsSync(join(FOLDER, 'node_modules', name, 'package.json'))
  while (!isThere() || existsSync(INSTALL_LOCK)) {
    if (!tryLock()) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS))
      continue
    }
    try {
      if (!isThere())
        execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefix', FOLDER])
      // The loop would install again for ever.
      if (!isThere()) throw new Error(`${name} is not a package of test/interop/package.json`)
    } finally {
      rmSync(INSTALL_LOCK, { recursive: true })
    }
  }
  return createRequire(join(FOLDER, 'package.json'))(name)
}

function tryLock(): boolean {
  try {
    mkdirSync(INSTALL_LOCK)
    return true
  } catch {
    return false
  }
}
