// The two versions of a rolling deploy: the latest release, built from the git history, and the current code.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../../free-port.ts'
import { buildRelease, CURRENT, importFrom, LATEST_RELEASE } from '../released-build.js'
import { spawnServer } from '../server-process.js'

/** The directory of each version's package. The current one needs `npm run build`. */
export const PACKAGES = { released: await buildRelease(LATEST_RELEASE), current: CURRENT }

export const VERSIONS = Object.keys(PACKAGES)
export const BOTH_WAYS = [VERSIONS, VERSIONS.toReversed()]
export const SLOW_MS = 60_000

/** Imports an entry point of one version. */
export function load(version, specifier) {
  return importFrom(PACKAGES[version], specifier)
}

/** Calls `connect` of an entry point of one version, and closes the result after the test. */
export async function connect(version, specifier, ...args) {
  const client = await (await load(version, specifier)).connect(...args)
  onTestFinished(() => client.close())
  return client
}

export function application(version, url) {
  return connect(version, 'fenbu', url, { timeoutMs: SLOW_MS, registry: { cacheFolder: false } })
}

export function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-mixed-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

export function server(version, flags = ['--port', '0', '--data', temporaryDirectory()]) {
  const spawned = spawnServer(PACKAGES[version], flags)
  onTestFinished(() => spawned.stop('SIGKILL'))
  return spawned
}

/** Starts three members of the release. `upgrade` stops one, and starts it with the current version. */
export async function startReleasedCluster(flags = []) {
  const directory = temporaryDirectory()
  const ports = [await freePort(), await freePort(), await freePort()]
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  function start(version, at) {
    const own = ['--port', `${ports[at]}`, '--data', join(directory, `${at}`)]
    return server(version, [...own, '--cluster', addresses.join(), ...flags])
  }
  const servers = ports.map((_, at) => start('released', at))
  await Promise.all(servers.map(({ ready }) => ready))

  async function upgrade(at, whileStopped = async () => {}) {
    expect(await servers[at].stop()).toBe(0)
    await whileStopped()
    await start('current', at).ready
  }
  return { addresses, upgrade }
}
