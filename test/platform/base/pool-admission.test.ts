import { describe, expect, it } from 'vitest'
import { below, seededRandom, VirtualTime } from '../../../sim/simulator/index.ts'
import { ConnectionHolder, PoolAdmission } from '../../../src/platform/base/index.ts'
import { effort, firstSeed } from '../../effort.ts'

function openPools(...sizes: number[]) {
  const time = new VirtualTime()
  const refusal = (label: string, size: number) => new Error(`${label} of ${size} is exhausted`)
  const pools = sizes.map((size) => new PoolAdmission(time.timers, { size, refusal }))
  const ask = (holder = new ConnectionHolder(), pool = pools[0]) => {
    const permit = pool.request(holder, 'pool')
    permit.granted?.catch(() => {})
    return Object.assign(permit, { nest: (other = pool) => ask(new ConnectionHolder(holder), other) })
  }
  const askFor = (count: number, pool = pools[0]) => Array.from({ length: count }, () => ask(undefined, pool))
  /** Advances the time until the permit is granted, and returns it. */
  const timeOf = (permit) => {
    while (!permit.isGranted && time.nowMs < 60_000) time.runNext()
    return time.nowMs
  }
  return { time, pools, ask, askFor, timeOf }
}

const granted = (permits) => permits.map(({ isGranted }) => Number(isGranted)).join('')

describe('the reserve', () => {
  it('is kept from new work, and granted to nested work ahead of the queue', () => {
    const roots = openPools(3).askFor(4)
    const nested = [roots[0].nest(), roots[1].nest()]
    expect([granted(roots), granted(nested)]).toEqual(['1100', '10'])
    nested[0].release()
    expect([granted(roots), granted(nested)]).toEqual(['1100', '01'])
  })

  it('is given up if nothing is released, and later if nesting is expected', () => {
    const plain = openPools(3)
    expect(plain.timeOf(plain.askFor(3)[2])).toBe(500)

    const nesting = openPools(3)
    nesting.pools[0].expectNesting()
    expect(nesting.askFor(3).slice(1).map(nesting.timeOf)).toEqual([500, 3_500])
  })

  it('is kept for longer if the pool is too small for all requests', () => {
    const { askFor, timeOf } = openPools(3)
    expect(timeOf(askFor(4)[2])).toBe(3_000)
  })

  /** Queues 30 plain transactions where nesting is expected, ends the first four, and returns how many then run. */
  function runningAfterFour(size: number, prepare: (pool: PoolAdmission, permits) => void = () => {}) {
    const { pools, askFor } = openPools(size)
    pools[0].seesOtherWork = true
    pools[0].expectNesting()
    const permits = askFor(30)
    for (const permit of permits.slice(0, 4)) {
      prepare(pools[0], permit)
      permit.release()
    }
    return pools[0].granted.size
  }

  it('of a small pool is dropped when four chains have not needed it', () => {
    expect([2, 3, 5, 10].map((size) => runningAfterFour(size))).toEqual([2, 3, 4, 8])
  })

  it('of a small pool keeps a connection for nested work, and for other work', () => {
    expect(runningAfterFour(3, (_, permit) => permit.nest().release())).toBe(2)
    expect(runningAfterFour(3, (pool) => pool.noteOtherWork())).toBe(2)
    expect(runningAfterFour(3, (pool) => Object.assign(pool, { seesOtherWork: false }))).toBe(2)
  })

  it('of a small pool returns for the next burst, and stays once another process calls', () => {
    const { pools, ask, askFor } = openPools(3)
    pools[0].seesOtherWork = true
    const mostRunning = () => {
      const running = askFor(10).map((permit) => [pools[0].granted.size, permit.release()][0])
      return [running[0], Math.max(...running)]
    }
    expect([mostRunning(), mostRunning()]).toEqual([
      [2, 3],
      [2, 3],
    ])
    ask(new ConnectionHolder(undefined, true)).release()
    expect(mostRunning()).toEqual([2, 2])
  })

  it('passes from one request to the next for as long as the same long transactions run', () => {
    const { ask, askFor, timeOf } = openPools(3)
    const long = askFor(2)
    const short = askFor(3)
    for (const permit of short) {
      expect(timeOf(permit)).toBe(3_000)
      permit.release()
    }
    long[0].release()
    expect(granted([ask(), ask()])).toBe('10')
  })

  it('is not given up while connections are released', () => {
    const { time, askFor } = openPools(2)
    for (const permit of askFor(20)) {
      time.runNext()
      expect(permit.pool.granted.size).toBe(1)
      permit.release()
    }
  })

  it('shrinks again when deep chains no longer occur', () => {
    const { ask, pools } = openPools(10)
    const chain = [ask()]
    while (chain.length < 4) chain.push(chain.at(-1).nest())
    for (const permit of chain) permit.release()
    expect(pools[0].depth).toBe(4)
    for (let count = 0; count < 5_000; count++) ask().release()
    expect(pools[0].depth).toBe(2)
  })

  it('runs one call of another process ahead of the queue, and no more', () => {
    const { ask, askFor } = openPools(3)
    const roots = askFor(3)
    const calls = [1, 2].map(() => ask(new ConnectionHolder(undefined, true)))
    expect([granted(roots), granted(calls)]).toEqual(['110', '10'])
    roots[0].release()
    roots[1].release()
    expect([granted(roots), granted(calls)]).toEqual(['001', '10'])
  })
})

describe('several pools', () => {
  it('do not limit each other unless they are linked', () => {
    const { pools, askFor } = openPools(1, 1)
    expect(granted(pools.flatMap((pool) => askFor(1, pool)))).toBe('11')
  })

  it('take turns in the order of arrival if they are linked', () => {
    const { pools, ask, askFor } = openPools(1, 1)
    pools[0].link(pools[1])
    const permits = [ask(), ask(undefined, pools[1]), ...askFor(2)]
    expect(granted(permits)).toBe('1000')
    permits[0].release()
    expect(granted(permits)).toBe('0100')
  })
})

describe('a deadlock', () => {
  it('costs the newest request after a second, and does not recur at that depth', async () => {
    const { time, askFor } = openPools(4)
    const roots = askFor(3)
    const child = roots[0].nest()
    const waiting = [roots[1].nest(), roots[2].nest()]
    const grandchild = child.nest()
    while (time.nowMs < 1_000) time.runNext()
    await expect(grandchild.granted).rejects.toThrow('pool of 4 is exhausted')

    child.release()
    roots[0].release()
    expect(granted(waiting)).toBe('10')
    expect(waiting[0].nest().isGranted).toBe(true)
  })

  it('is not declared while a holder is running, or while a connection is only handed over', () => {
    const running = openPools(2)
    const [first, second] = running.askFor(2)
    running.timeOf(second)
    running.timeOf(first.nest())
    expect(running.pools[0].waiting.size).toBe(1)

    const handedOver = openPools(1)
    const caller = new ConnectionHolder()
    handedOver.ask().handOver(caller)
    handedOver.timeOf(handedOver.ask(caller))
    expect(handedOver.pools[0].waiting.size).toBe(1)
  })
})

it('completes random chains that fit without a refusal, a stall or an excess connection', async () => {
  for (let seed = firstSeed; seed < firstSeed + 200 * effort; seed++) {
    const random = seededRandom(seed)
    const { pools } = openPools(...Array.from({ length: 1 + below(random, 3) }, () => 1 + below(random, 9)))
    const isDeclared = below(random, 2) === 1
    for (const pool of pools) {
      pool.link(pools[0])
      if (isDeclared) pool.expectNesting()
    }
    // No timer runs, so only releases can end a wait.
    const paused = []
    const pause = () => new Promise((resume) => paused.push(resume))

    const work = async (parent, used: PoolAdmission[]) => {
      const holder = new ConnectionHolder(parent)
      const fitting = pools.filter(
        (pool) =>
          used.filter((each) => each === pool).length <
          Math.min(pool.size, isDeclared && pool.size >= 8 ? 3 : 2),
      )
      const own = []
      while (fitting.length > 0 && below(random, 3) > 0) {
        const [pool] = fitting.splice(below(random, fitting.length), 1)
        own.push(pool.request(holder, 'pool'))
        await own.at(-1).granted
        expect(pool.granted.size, `seed ${seed}`).toBeLessThanOrEqual(pool.size)
        await pause()
      }
      const children = own.length === 0 ? 0 : below(random, 3)
      const chain = [...used, ...own.map(({ pool }) => pool)]
      await Promise.all(Array.from({ length: children }, () => work(holder, chain)))
      holder.end()
      for (const permit of own) permit.release()
    }

    let left = 20
    for (let caller = 0; caller < 20; caller++) void work(undefined, []).then(() => left--)
    for (await new Promise(setImmediate); paused.length > 0; await new Promise(setImmediate))
      paused.splice(below(random, paused.length), 1)[0]()
    expect(left, `seed ${seed}`).toBe(0)
  }
})
