import { describe, expect, onTestFinished, test } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { connect } from '../../src/coordination/index.ts'
import { IdSources } from '../../src/id/sources.ts'
import { StoredNumbers } from '../../src/id/stores/stored-numbers.ts'
import { NODE_WORLD } from '../../src/id/waiting.ts'
import { startServer } from '../../src/testing/index.ts'
import { settled } from '../governance/fake-world.ts'
import { LONG_WAIT, sourcesOn } from './engine-contract.ts'

const REWOUND = { code: 'ID_SOURCE_REWOUND', outcome: 'not-executed' }

describe.each(['emptied', 'restored'])('when the table of ids is %s', (loss) => {
  function open() {
    const time = new VirtualTime(Date.UTC(2030, 0))
    const world = { ...NODE_WORLD, clock: time.clock, timers: time.timers }
    let rows = new Map<string, string>()
    const store = {
      read: async (key: string) => rows.get(key),
      async swap(key: string, before: string | undefined, text: string) {
        if (rows.get(key) !== before) return false
        rows.set(key, text)
        return true
      },
      async add(key: string, by: number) {
        if (!rows.has(key)) return undefined
        rows.set(key, String(Number(rows.get(key)) + by))
        return Number(rows.get(key))
      },
      async close() {},
    }
    const sources = new IdSources(new StoredNumbers(async () => store, world), world)
    onTestFinished(() => sources.close())
    /** Returns a function that discards all writes from now on. */
    const backUp = () => {
      const backup = new Map(loss === 'restored' ? rows : [])
      return () => {
        rows = backup
      }
    }
    return { sources, backUp, extend: () => time.run(settled, 3) }
  }

  test('strict ids stop, also when others have counted past them', async () => {
    const { sources, backUp } = open()
    const [ids, others] = [sources.strict('bill'), sources.strict('bill')]
    await ids.take()
    const lose = backUp()
    await ids.take()
    lose()
    await expect(ids.take()).rejects.toMatchObject(REWOUND)
    for (let i = 0; i < 5; i++) await others.take()
    await expect(ids.take()).rejects.toMatchObject(REWOUND)
  })

  test.each([{}, { start: 1_000, stride: 3 }])(
    'ranges stop, with what is left of them: %o',
    async (steps) => {
      const { sources, backUp } = open()
      const ids = sources.segment('order', { stepMin: 10, stepMax: 10, ...steps })
      const take = async (count: number): Promise<void> => {
        for (let i = 0; i < count; i++) await ids.take().then(settled)
      }
      await take(1)
      const lose = backUp()
      await take(15)
      lose()
      await expect(take(10)).rejects.toMatchObject(REWOUND)
      expect(ids.status).toMatchObject({ leftIds: 0, problem: REWOUND })
    },
  )

  test('snowflakes stop at the next extension of their time', async () => {
    const { sources, backUp, extend } = open()
    const ids = await sources.snowflakes('order')
    const lose = backUp()
    await extend()
    ids.next()
    lose()
    await extend()
    await expect(ids.take()).rejects.toMatchObject(REWOUND)
    expect(ids.status).toMatchObject({ leftMs: 0, problem: REWOUND })
  })
})

test('ids stop when their nodes in the tree are deleted', async () => {
  const server = await startServer({ only: ['coordination'], tickMs: 2_000 })
  onTestFinished(() => server.close())
  const [sources, tree] = [sourcesOn(server.url), connect(server.url)]
  onTestFinished(() => tree.close())
  const [bills, orders] = [sources.strict('bill'), await sources.snowflakes('order', { reserveMs: 3_000 })]
  await bills.take(LONG_WAIT)
  const records = '/fenbu/records'
  for (const name of (await tree.children(records)).children) await tree.delete(`${records}/${name}`)
  await expect(bills.take(LONG_WAIT)).rejects.toMatchObject(REWOUND)
  await expect.poll(() => orders.status.problem).toMatchObject(REWOUND)
})
