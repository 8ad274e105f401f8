import { expect, it, vi } from 'vitest'
import { Source } from '../../src/dal/runtime/source.ts'
import { LayoutGuard } from '../../src/dal/sharding/layout-record.ts'
import { SchemaWatch } from '../../src/dal/sharding/schema-watch.ts'
import { FakeWorld, settled } from '../governance/fake-world.ts'

const layout = {
  sources: ['ds0'],
  tables: new Map([['kinds', { type: 'broadcast', name: 'kinds' }]]),
  shardsOf: () => [{ source: 0, suffix: '' }],
}

it.each([
  ['layout', (cluster) => new LayoutGuard(cluster, layout)],
  ['schema', (cluster) => new SchemaWatch(cluster, layout, async () => {})],
])('a check of the %s gives up a silent connection, and the next one takes another', async (_, checkerOf) => {
  const [time, sessions] = [new FakeWorld(), []]
  const silent = () => new Promise(() => {})
  const acquire = async () => {
    sessions.push({ engine: { name: 'postgres' }, query: silent, scalar: silent, release: vi.fn() })
    return sessions.at(-1)
  }
  const engine = { openPool: async () => ({ acquire }) }
  const source = new Source(engine, 'postgres://', { label: 'ds0', connectTimeoutMs: 1_000 }, () => {})
  const checker = checkerOf({ sources: [{ check: (read) => source.check(read, time.timers) }] })
  for (const count of [1, 2]) {
    const failure = checker.check(0).catch((error) => error)
    await settled()
    await time.passed(6_000)
    expect(await failure).toMatchObject({
      code: 'DAL_UNAVAILABLE',
      message: expect.stringContaining('6000 ms'),
    })
    expect(sessions).toHaveLength(count)
    expect(sessions.at(-1).isLost).toBe(true)
    expect(sessions.at(-1).release).toHaveBeenCalledOnce()
  }
})
