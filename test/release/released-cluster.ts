import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../free-port.ts'
import { buildRelease, CURRENT, LATEST_RELEASE } from './released-build.js'
import { spawnServer } from './server-process.js'

/**
 * Starts three members of a release for one test. `upgrade` stops the given members, and then starts them with the current
 * version. `upgradeSteps` are its arguments: one member at a time from the latest release, and all at once from an older one.
 */
export async function startReleasedCluster(release: string) {
  const build = await buildRelease(release)
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-upgrade-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const ports = [await freePort(), await freePort(), await freePort()]
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  function start(version: string, at: number) {
    const flags = ['--port', `${ports[at]}`, '--data', join(directory, `${at}`)]
    const server = spawnServer(version, [...flags, '--cluster', addresses.join()])
    onTestFinished(() => server.stop('SIGKILL'))
    return server
  }
  const servers = ports.map((_, at) => start(build, at))
  await Promise.all(servers.map(({ ready }) => ready))
  async function upgrade(members: readonly number[]) {
    for (const at of members) expect(await servers[at].stop()).toBe(0)
    await Promise.all(members.map((at) => start(CURRENT, at).ready))
  }
  const upgradeSteps = release === LATEST_RELEASE ? [[0], [1], [2]] : [[0, 1, 2]]
  return { build, addresses, upgrade, upgradeSteps }
}
