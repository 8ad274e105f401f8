import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { connect } from '../../../src/coordination/internal.ts'
import { isDurableBeforeReply, readCalls, STRACE, straced } from '../storage/system-calls.ts'
import { startServerProcess } from './server-process.ts'

const NODES = 200
const IN_FLIGHT = 20

describe('what the server acknowledges', () => {
  it('was written and synced before the reply left, as the kernel saw it (needs strace)', async () => {
    expect(existsSync(STRACE), 'apt-get install strace').toBe(true)
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-strace-'))
    try {
      const names = await createTraced(folder)
      const calls = await readCalls(folder)
      const late = names.filter((name) => !isDurableBeforeReply(name, calls))
      expect(late).toEqual([])
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  })
})

/** Creates nodes on a server under strace, many at once, and returns their names, which are in no two packets. */
async function createTraced(folder: string): Promise<readonly string[]> {
  const server = await startServerProcess({ prefix: straced(folder) })
  const client = connect(`fenbu://127.0.0.1:${server.port}`, { callTimeoutMs: 60_000 })
  const names = Array.from({ length: NODES }, (_, i) => `marker-${i}-end`)
  try {
    await client.ready({ timeoutMs: 30_000 })
    for (let from = 0; from < NODES; from += IN_FLIGHT)
      await Promise.all(
        names.slice(from, from + IN_FLIGHT).map((name) => client.create(`/${name}`, new Uint8Array(10))),
      )
    return names
  } finally {
    await client.close()
    await server.stop()
  }
}
