import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/kv/index.ts'
import { effort, lastingMs } from '../effort.ts'
import { ClusterProcesses } from './processes/cluster-processes.ts'
import { failoverGapMs, type Writing } from './processes/failover.ts'
import { loopbackPlaces } from './processes/places.ts'

/** `npm run soak -- fail-over` measures 20, as docs/internals/cluster.md says. */
const ROUNDS = Math.max(3, Math.round(5 * effort))

const putting: Writing = {
  group: 'kv',
  open(addresses) {
    const map = connect(`fenbu://${addresses}`)
    const value = new Uint8Array(100)
    return { write: (number) => map.put(`${number}`, value, { timeoutMs: 20_000 }), close: () => map.close() }
  },
}

/** Medians, ms. What a quiet machine reaches is in docs/internals/cluster.md. */
test.each([
  ['killed with -9', 'survivor', 'SIGKILL', 1_000],
  ['killed with -9', 'victim', 'SIGKILL', 1_000],
  ['frozen', 'survivor', 'SIGSTOP', 2_000],
  ['frozen', 'victim', 'SIGSTOP', 3_000],
] as const)(
  'changes go on soon after the leader was %s, for a client of the %s',
  async (_title, side, signal, mostMs) => {
    const cluster = await ClusterProcesses.start(await loopbackPlaces(3))
    onTestFinished(() => cluster.close())
    const gapsMs: number[] = []
    for (let round = 0; round < ROUNDS; round++) {
      let struck = -1
      const strike = (leader: number): void => {
        struck = leader
        cluster.signal(leader, signal)
      }
      const gapMs = await failoverGapMs(cluster, putting, strike, side)
      gapsMs.push(Math.round(gapMs))
      if (signal === 'SIGSTOP') cluster.signal(struck, 'SIGCONT')
      else {
        await cluster.kill(struck)
        await cluster.start(struck)
      }
    }
    gapsMs.sort((a, b) => a - b)
    process.stdout.write(`${signal}, client of the ${side}: ${gapsMs.join(', ')} ms\n`)
    expect(gapsMs[Math.floor(ROUNDS / 2)], gapsMs.join()).toBeLessThan(mostMs)
  },
  240_000 + ROUNDS * 20_000,
)

/** `npm run soak -- steady` takes ten minutes. */
const STALLED_MS = lastingMs(10_000)

test(
  'a leader that stalls for 200 ms again and again, under load, stays the leader',
  async () => {
    const cluster = await ClusterProcesses.start(await loopbackPlaces(3))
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
