import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { RELEASES } from './released-build.js'

export const FIXTURES = join(import.meta.dirname, 'fixtures')

/** The releases that have written a fixture. */
export function releasesWith(name) {
  const releases = RELEASES.filter((release) => existsSync(join(FIXTURES, release, `${name}.tar.gz`)))
  assert(releases.length > 0, `no release has the fixture ${name}`)
  return releases
}

/** The content of a fixture that has only an `expected.json`. */
export function recorded(release, name) {
  const args = ['-xOzf', join(FIXTURES, release, `${name}.tar.gz`), './expected.json']
  return JSON.parse(execFileSync('tar', args, { encoding: 'utf8', maxBuffer: 2 ** 24 }))
}

/** Unpacks a fixture into a directory that is removed after the test. `expected` is what the release read from it. */
export async function unpack(release, name, onTestFinished) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-fixture-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await promisify(execFile)('tar', ['-xzf', join(FIXTURES, release, `${name}.tar.gz`), '-C', directory])
  const path = join(directory, 'expected.json')
  return { directory, expected: existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined }
}

/** The ports of a stored cluster are fixed. Waits until no other test on this machine uses them, as `freePort` reserves one. */
export async function reservePorts([first], { expect, onTestFinished }) {
  const reservation = createSocket('udp4')
  onTestFinished(() => void reservation.close())
  // The clusters of all releases take turns, so the last one waits for longer than the default limit.
  const reserve = () => once(reservation.bind(first, '127.0.0.1'), 'listening')
  await expect.poll(reserve, { timeout: 200_000 }).toEqual([])
}
