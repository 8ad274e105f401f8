import { describe, expect, it } from 'vitest'
import { abortable, sleep } from '../../../src/platform/base/index.ts'
import { EtcdWatch } from '../../../src/platform/engines/etcd/watch.ts'
import { virtualTaskWorld } from '../../task-world.ts'

const created = (revision) => ({ result: { created: true, header: { revision: `${revision}` } } })
const changed = (revisions, fragment = false) => ({
  result: { fragment, events: revisions.map((revision) => ({ kv: { mod_revision: `${revision}` } })) },
})

/** Watches from revision 5. Each stream plays the next script, in which a number is a delay, and then stays idle. */
function watching(scripts, options = {}) {
  const { time, world, reports, reporter, until } = virtualTaskWorld()
  const [starts, batches, signals] = [[], [], []]
  async function* open({ create_request }, signal) {
    signals.push(signal)
    for (const step of scripts[starts.push(`${create_request.start_revision} at ${time.nowMs}`) - 1] ?? [])
      if (step === 'end') return
      else if (typeof step === 'number') await sleep(world.timers, step, signal)
      else yield step
    await abortable(new Promise(() => {}), signal)
  }
  const listener = (events) => batches.push(events.map(({ kv }) => Number(kv.mod_revision)))
  const watch = new EtcdWatch(
    open,
    { keys: { key: 'a' }, fromRevision: 5n, listener, ...options },
    reporter,
    world,
  )
  return { watch, starts, batches, signals, reports, until }
}

describe('a watch on etcd', () => {
  it.each([
    ['ends', [changed([7]), 'end'], 8, [[7]]],
    ['is cancelled', [{ result: { canceled: true } }, changed([7])], 5, []],
    ['was compacted', [{ result: { canceled: true, compact_revision: '9' } }], 10, [[]]],
    ['reports an error', [{ error: { message: 'no leader' } }, changed([7])], 5, []],
    ['finds a store that was restored to an earlier revision', [created(2)], 3, [[]]],
    ['ends within a revision', [changed([6, 7], true), 'end'], 7, [[6]]],
  ])(
    'is re-created if it %s, at the first revision that was not delivered',
    async (_, script, next, delivered) => {
      const { starts, batches, until } = watching([script])
      await until(250)
      expect(starts).toEqual(['5 at 0', `${next} at 250`])
      expect(batches).toEqual(delivered)
    },
  )

  it('reports failures and backs off, then replaces an idle stream without a delay, until it is stopped', async () => {
    const failure = [{ error: { message: 'no leader' } }]
    const { watch, starts, signals, reports, until } = watching([failure, failure])
    await until(11_000)
    watch.stop()
    await until(60_000)
    expect(starts).toEqual(['5 at 0', '5 at 250', '5 at 750', '5 at 10750'])
    expect(signals.filter(({ aborted }) => !aborted)).toEqual([])
    expect(reports).toEqual([
      '0: etcd ended the watch: no leader',
      '250: etcd ended the watch: no leader',
      '10750: recovered',
    ])
  })

  it('keeps its stream while a reply arrives slowly', async () => {
    const parts = Array.from({ length: 6 }, () => [9_000, undefined]).flat()
    const { starts, batches, reports, until } = watching([[created(4), ...parts, changed([5])]])
    await until(60_000)
    expect({ starts, batches, reports }).toEqual({ starts: ['5 at 0'], batches: [[5]], reports: [] })
  })

  it('delivers a revision that spans fragments as a whole', async () => {
    const { batches, until } = watching([[changed([5, 6], true), changed([6], true), changed([6, 7])]])
    await until(1)
    expect(batches).toEqual([[5], [6, 6, 6, 7]])
  })

  it('reads history from one revision earlier, and does not deliver that revision', async () => {
    const { starts, batches, until } = watching([[created(5)], [created(5), changed([4, 5])]])
    await until(1)
    expect({ starts, batches }).toEqual({ starts: ['5 at 0', '4 at 0'], batches: [[5]] })
  })

  it('gives an idle stream one more period on request, again after each delivery', async () => {
    const { starts, until } = watching([[15_000, changed([5])]], { keepsIdleStream: async () => true })
    await until(40_000)
    expect(starts).toEqual(['5 at 0', '6 at 35000'])
  })
})
