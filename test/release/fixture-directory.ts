import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

export const FIXTURES = join(import.meta.dirname, 'fixtures')

/** The commits that have fixtures. */
export const RELEASES = readdirSync(FIXTURES)

/** Unpacks a fixture into a directory that is removed after the test. `expected` is what the release read from it. */
export async function unpack(release, name, onTestFinished) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-fixture-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await promisify(execFile)('tar', ['-xzf', join(FIXTURES, release, `${name}.tar.gz`), '-C', directory])
  const path = join(directory, 'expected.json')
  return { directory, expected: existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined }
}
