import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { startServerProcess } from '../coordination/server-process.ts'
import { isDurableBeforeReply, readCalls, STRACE, straced } from '../storage/system-calls.ts'
import { Client } from './client.ts'

const MESSAGES = 200
const IN_FLIGHT = 20

it('delivers and confirms a message only when it was written and synced, as the kernel saw it (needs strace)', async () => {
  expect(existsSync(STRACE), 'apt-get install strace').toBe(true)
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-strace-'))
  try {
    // What came last may be missing in the trace, which ends with the process.
    const markers = (await publishTraced(folder)).slice(0, MESSAGES)
    const calls = await readCalls(folder)
    expect(markers.filter((marker) => !isDurableBeforeReply(marker, calls))).toEqual([])
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
})

/** Publishes on a broker under strace, some at once. A delivery leaves with the confirm, and has the marker in it. */
async function publishTraced(folder: string): Promise<readonly string[]> {
  const program = join(import.meta.dirname, 'broker-process.mjs')
  const broker = await startServerProcess({ program, prefix: straced(folder) })
  const markers = Array.from({ length: MESSAGES + IN_FLIGHT }, (_, i) => `marker-${i}-end`)
  const client = await Client.open(broker.port)
  try {
    const channel = await client.channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('basic.consume', { queue: 'q', noAck: true })
    for (let from = 0; from < markers.length; from += IN_FLIGHT) {
      for (const marker of markers.slice(from, from + IN_FLIGHT))
        channel.publish('', 'q', marker, { deliveryMode: 2 })
      for (let i = 0; i < IN_FLIGHT; i++) await channel.message()
    }
    return markers
  } finally {
    await client.close()
    await broker.stop()
  }
}
