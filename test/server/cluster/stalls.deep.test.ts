// Needs an idle machine. The gate checks the same on virtual time, in test/protocols/consensus/fail-over.sim.test.ts.
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/kv/index.ts'
import { lastingMs } from '../../effort.ts'
import { ClusterProcesses } from './processes/cluster-processes.ts'
import { loopbackHosts } from './processes/hosts.ts'

/** `npm run soak -- steady` takes ten minutes. */
const STALLED_MS = lastingMs(10_000)

test(
  'a leader that stalls for 200 ms again and again, under load, stays the leader',
  async () => {
    const cluster = await ClusterProcesses.start(await loopbackHosts(3))
    onTestFinished(() => cluster.close())
    const leader = await cluster.leader('kv')
    const epochOf = async (server: number) => (await cluster.group(server, 'kv'))!.epoch
    const before = await epochOf(leader)
    const map = connect(`fenbu://${cluster.places.addresses[leader]}`)
    onTestFinished(() => map.close())
    const untilMs = performance.now() + STALLED_MS
    const load = Array.from({ length: 64 }, async (_, worker) => {
      while (performance.now() < untilMs)
        await map.put(`${worker}`, new Uint8Array(100), { timeoutMs: 30_000 })
    })
    for (let server = 0; performance.now() < untilMs; server = (server + 1) % 3) {
      cluster.signal(server, 'SIGSTOP')
      await new Promise((resolve) => setTimeout(resolve, 200))
      cluster.signal(server, 'SIGCONT')
      await new Promise((resolve) => setTimeout(resolve, 300))
    }
    await Promise.all(load)
    expect(await epochOf(leader)).toBe(before)
  },
  120_000 + 3 * STALLED_MS,
)
