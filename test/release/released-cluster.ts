import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../free-port.ts'
import { buildRelease, CURRENT } from './released-build.js'
import { spawnServer } from './server-process.js'

/** Starts three members of a release for one test. `upgrade` restarts one of them with the current version. */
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
  async function upgrade(at: number) {
    expect(await servers[at].stop()).toBe(0)
    await start(CURRENT, at).ready
  }
  return { build, addresses, upgrade }
}
