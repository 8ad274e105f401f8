import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { DIST, type Modules, modulesOf } from '../loaded-modules.ts'

// A server's start time is mostly module loading: about half a millisecond for each module, and less where they are bundled,
// as in the published package. These tests count the modules, which does not depend on the machine's load; `npm run bench --
// ready` measures the time.

/** Areas that only clients, providers and other commands need. */
const NOT_OF_A_SERVER = /^(?:app|rpc|registry|governance|platform\/engines|coordination\/client)\//

describe('fenbu server', () => {
  it('loads no client, no other verb and nothing of RPC, and less than 420 modules', async () => {
    const [main, ...disk] = await modulesOf((folder) => [
      'dist/cli/main.js',
      'server',
      '--port',
      '0',
      '--data',
      join(folder, 'data'),
    ])
    expect(main?.filter((path) => NOT_OF_A_SERVER.test(path))).toEqual([])
    expect(main?.filter((path) => path.startsWith('tools/cli/verbs/'))).toEqual(['tools/cli/verbs/server.js'])
    expect(main?.length).toBeLessThan(420)
    expectDiskThreads(disk, 2)
  })
})

describe('startServer of fenbu/testing', () => {
  it('loads the server in its own thread only, and for a temporary folder starts one thread for the disk', async () => {
    const testing = JSON.stringify(`${DIST}testing/index.js`)
    const program = `
      const { startServer } = await import(${testing})
      const server = await startServer()
      process.once('SIGTERM', () => server.close())
      console.log('ready')`
    const [server, main, ...disk] = await modulesOf(() => ['--eval', program, '--input-type=module'])
    expect(server).toContain('server/embedded-server-main.js')
    expect(server?.filter((path) => NOT_OF_A_SERVER.test(path))).toEqual([])
    expect(server?.length).toBeLessThan(390)
    expect(main).toContain('testing/index.js')
    expect(main?.filter((path) => /^server\/(?:coordination|storage|cluster)\//.test(path))).toEqual([])
    expect(main?.length).toBeLessThan(60)
    expectDiskThreads(disk, 1)
  })
})

function expectDiskThreads(found: readonly Modules[], count: number): void {
  expect(found.length).toBe(count)
  for (const modules of found) {
    expect(modules).toContain('platform/host/disk/disk-thread-main.js')
    expect(modules.length).toBeLessThan(38)
  }
}
