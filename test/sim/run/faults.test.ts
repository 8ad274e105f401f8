import { describe, expect, test } from 'vitest'
import { CHAOS_MS, FOR_MS, type Observation, ping, TICK_MS } from './pinger.ts'

const AT_MS = 300
const during = ({ atMs }: { readonly atMs: number }): boolean => atMs >= AT_MS && atMs < AT_MS + FOR_MS
const from = ({ number }: Observation): number => Math.floor(number / 1_000_000)

/** Pairs `from>to` between which messages arrived during the fault. Messages already in flight still arrive. */
function linksAtWork(observations: readonly Observation[]): string[] {
  const arrived = observations.filter(
    (observation) => observation.what === 'ping' && during(observation) && observation.atMs > AT_MS + 2,
  )
  return [...new Set(arrived.map((observation) => `${from(observation)}>${observation.node}`))].sort()
}

describe('a network in which', () => {
  test('nothing is wrong carries every message once', () => {
    const { observations } = ping([])
    expect(linksAtWork(observations)).toEqual(['0>1', '0>2', '1>0', '1>2', '2>0', '2>1'])
    const pings = observations
      .filter(({ what }) => what === 'ping')
      .map(({ node, number }) => `${number}>${node}`)
    expect(new Set(pings).size).toBe(pings.length)
  })

  test('two sides are partitioned delivers messages within each side only', () => {
    expect(linksAtWork(ping([{ kind: 'partition', atMs: AT_MS, nodes: [0] }]).observations)).toEqual([
      '1>2',
      '2>1',
    ])
  })

  test('one way is cut lets messages through the other way', () => {
    expect(linksAtWork(ping([{ kind: 'one-way', atMs: AT_MS, nodes: [0] }]).observations)).toEqual([
      '1>0',
      '1>2',
      '2>0',
      '2>1',
    ])
  })

  test('a link is clogged delivers everything when the link is free again', () => {
    const { observations } = ping([{ kind: 'clog', atMs: AT_MS, nodes: [0] }])
    expect(linksAtWork(observations)).not.toContain('0>1')
    const late = observations.filter(
      (observation) => observation.node === 1 && observation.what === 'ping' && from(observation) === 0,
    )
    expect(new Set(late.map(({ number }) => number)).size).toBe(late.length)
    const ticks = observations.filter(({ node, what }) => node === 0 && what === 'tick')
    expect(late.length).toBeGreaterThanOrEqual(ticks.length - 1)
  })

  test('one type of message is lost carries the others', () => {
    const { observations } = ping([{ kind: 'lost-type', atMs: AT_MS, nodes: [], messageType: 'ping' }])
    expect(linksAtWork(observations)).toEqual([])
    expect(observations.some((observation) => observation.what === 'pong' && during(observation))).toBe(true)
  })

  test('a link is bad loses and repeats messages on that link alone', () => {
    const { observations } = ping([{ kind: 'bad-link', atMs: AT_MS, nodes: [0], amount: 0.5 }], { seed: 1 })
    const pings = observations.filter(({ what }) => what === 'ping')
    const numbers = (sender: number) =>
      pings.filter((observation) => from(observation) === sender).map(({ number }) => number)
    expect(new Set(numbers(1)).size * 2).toBe(numbers(1).length)
    expect(new Set(numbers(0)).size).toBeGreaterThan(0)
    expect(numbers(0).length).not.toBe(numbers(1).length)
  })

  test('connections are reset notifies both ends', () => {
    const { observations } = ping([{ kind: 'reset', atMs: AT_MS, nodes: [0] }])
    const told = observations
      .filter(({ what }) => what === 'unreachable')
      .map(({ node, number }) => [node, number])
    expect(told.sort()).toEqual([
      [0, 1],
      [0, 2],
      [1, 0],
      [2, 0],
    ])
  })

  test('messages come over connections keeps their order, and loses them only with all others in flight', () => {
    const { observations } = ping([{ kind: 'bad-link', atMs: AT_MS, nodes: [0], amount: 0.1 }], {
      seed: 1,
      transport: 'connections',
    })
    const numbers = observations
      .filter(
        (observation) => observation.node === 1 && observation.what === 'ping' && from(observation) === 0,
      )
      .map(({ number }) => number)
    expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b))
    expect(observations.some(({ what }) => what === 'unreachable')).toBe(true)
  })
})

describe('a process that', () => {
  test('crashes does nothing until it restarts from its disk, and its peers are notified', () => {
    const { observations } = ping([{ kind: 'crash', atMs: AT_MS, nodes: [1] }])
    const own = observations.filter(({ node }) => node === 1)
    expect(own.filter(during)).toEqual([])
    const [, restart] = own.filter(({ what }) => what === 'start')
    expect(restart?.atMs).toBe(AT_MS + FOR_MS)
    const lastWritten = own.findLast(({ what, atMs }) => what === 'written' && atMs < AT_MS)
    expect(restart?.number).toBe(lastWritten?.number)
    expect(observations.filter(({ what }) => what === 'unreachable').map(({ node }) => node)).toEqual([0, 2])
  })

  test('crashes within a step did what it asked for up to some point, and nothing after it', () => {
    const story = (events: ReturnType<typeof ping>['events']): string[] =>
      events
        .filter(({ atMs }) => atMs >= AT_MS)
        .flatMap((moment) => {
          const isOwn =
            moment.type === 'persisting' ? moment.node === 1 : moment.type === 'sent' && moment.from === 1
          return isOwn ? [JSON.stringify(moment)] : []
        })
    const whole = story(ping([]).events)
    const ends = Array.from({ length: 20 }, (_, amount) => {
      const { events } = ping([{ kind: 'crash-in-step', atMs: AT_MS, nodes: [1], amount }])
      const died = events.findIndex(({ type }) => type === 'died')
      const before = story(events.slice(0, died))
      expect(before).toEqual(whole.slice(0, before.length))
      expect(story(events.slice(died).filter(({ atMs }) => atMs === events[died]!.atMs))).toEqual([])
      return before.length
    })
    // A tick writes and sends two messages; the node crashes at each of these points.
    expect([...new Set(ends)].slice(0, 4)).toEqual([0, 1, 2, 3])
  })

  test('crashes in a write has done all of the step that asked for it', () => {
    const { events } = ping([{ kind: 'crash-in-write', atMs: AT_MS, nodes: [1] }])
    const died = events.findIndex(({ type }) => type === 'died')
    const { atMs } = events[died]!
    expect(events.slice(0, died).filter((moment) => moment.atMs === atMs)).toMatchObject([
      { type: 'persisting', node: 1 },
      { type: 'sent', from: 1, to: 0 },
      { type: 'sent', from: 1, to: 2 },
    ])
  })

  test('crashes again and again comes back each time', () => {
    const { observations } = ping([{ kind: 'crash-loop', atMs: AT_MS, nodes: [1], amount: 3 }])
    const starts = observations.filter(({ node, what }) => node === 1 && what === 'start')
    expect(starts.length).toBeGreaterThan(5)
  })

  test('loses its power with all others starts again with them', () => {
    const { observations } = ping([{ kind: 'power-cut', atMs: AT_MS, nodes: [] }])
    expect(observations.filter(during)).toEqual([])
    expect(observations.filter(({ what, atMs }) => what === 'start' && atMs > 0).length).toBe(3)
  })

  test('is paused handles its buffered input in order, and gets one tick for all that it missed', () => {
    const { observations } = ping([{ kind: 'pause', atMs: AT_MS, nodes: [1] }])
    const own = observations.filter(({ node }) => node === 1)
    expect(own.filter(during)).toEqual([])
    const woken = own.filter(({ atMs }) => atMs === AT_MS + FOR_MS)
    expect(woken.filter(({ what }) => what === 'ping').length).toBeGreaterThan((2 * FOR_MS) / TICK_MS - 3)
    expect(woken.filter(({ what }) => what === 'tick').length).toBe(1)
    expect(own.some(({ what }) => what === 'unreachable')).toBe(false)
  })

  test('is slow takes one input after another, each for its time', () => {
    const { observations } = ping([{ kind: 'slow', atMs: AT_MS, nodes: [1], amount: 10 }])
    const times = observations
      .filter((observation) => observation.node === 1 && during(observation))
      .map(({ atMs }) => atMs)
    expect(times.length).toBeGreaterThan(10)
    expect(times.slice(1).every((atMs, i) => atMs - times[i]! >= 10)).toBe(true)
  })
})

describe('a disk that', () => {
  test('is slow holds back what waits for the write, not longer than it is slow', () => {
    const { observations } = ping([{ kind: 'slow-disk', atMs: AT_MS, nodes: [1], amount: 1000 }])
    const written = observations.filter(({ node, what }) => node === 1 && what === 'written')
    expect(written.filter((observation) => during(observation) && observation.atMs > AT_MS + 1)).toEqual([])
    expect(written.some(({ atMs }) => atMs > CHAOS_MS - 100)).toBe(true)
    const told = observations.filter((observation) => observation.what === 'pong' && from(observation) === 1)
    expect(told.filter((observation) => during(observation) && observation.atMs > AT_MS + 2)).toEqual([])
  })

  test('fails one write ends its process, which starts again without that write', () => {
    const { observations, events } = ping([{ kind: 'failed-write', atMs: AT_MS, nodes: [1] }])
    const deaths = events.filter(({ type }) => type === 'died')
    expect(deaths.length).toBe(1)
    const failed = observations.findLast(
      ({ node, what, atMs }) => node === 1 && what === 'tick' && atMs <= deaths[0]!.atMs,
    )
    const [, restart] = observations.filter(({ node, what }) => node === 1 && what === 'start')
    expect(restart!.number).toBe(failed!.number - 1)
  })

  test('is full ends its process at every write, until there is room', () => {
    const { observations, events } = ping([{ kind: 'full-disk', atMs: AT_MS, nodes: [1] }])
    expect(events.filter(({ type }) => type === 'died').length).toBeGreaterThan(3)
    const written = observations.filter(({ node, what }) => node === 1 && what === 'written')
    expect(written.filter((observation) => during(observation) && observation.atMs > AT_MS + 1)).toEqual([])
    expect(written.at(-1)!.atMs).toBeGreaterThan(AT_MS + FOR_MS)
  })

  test('was wiped is empty when its process comes back', () => {
    const { observations } = ping([{ kind: 'wiped-disk', atMs: AT_MS, nodes: [1] }])
    const [, restart] = observations.filter(({ node, what }) => node === 1 && what === 'start')
    expect(restart).toMatchObject({ atMs: AT_MS + FOR_MS, number: 0 })
  })

  test('was replaced by an older copy has what it had then', () => {
    const { observations } = ping([{ kind: 'old-disk', atMs: AT_MS, nodes: [1] }])
    const own = observations.filter(({ node }) => node === 1)
    const restart = own.findLast(({ what }) => what === 'start')!
    expect(restart.atMs).toBeGreaterThan(AT_MS + FOR_MS)
    expect(restart.number).toBe(own.findLast(({ what, atMs }) => what === 'written' && atMs < AT_MS)!.number)
  })

  test('is left by a crash has a prefix of the pending writes', () => {
    const kept = new Set<number>()
    for (let seed = 0; seed < 30; seed++) {
      const slow = { kind: 'slow-disk', atMs: AT_MS - 100, nodes: [1], amount: 1000 } as const
      const { observations, events } = ping([slow, { kind: 'crash', atMs: AT_MS, nodes: [1] }], { seed })
      const written = events.findLast(
        (moment) => moment.type === 'durable' && moment.node === 1 && moment.atMs < AT_MS,
      )
      const [, restart] = observations.filter(({ node, what }) => node === 1 && what === 'start')
      kept.add(restart!.number - ((written as { unit?: number })?.unit ?? 0))
    }
    expect(Math.min(...kept)).toBe(0)
    expect(kept.size).toBeGreaterThan(3)
  })
})

describe('a clock that', () => {
  const clocks = (observations: readonly Observation[]) =>
    observations.filter(({ node, what }) => node === 1 && what === 'tick').map((observation) => observation)

  test('drifts runs faster or slower for a while', () => {
    const shown = clocks(ping([{ kind: 'drift', atMs: AT_MS, nodes: [1], amount: 1.1 }]).observations)
    const [first, last] = [shown[0]!, shown.at(-1)!]
    expect(last.monotonicMs - first.monotonicMs - (last.atMs - first.atMs)).toBeCloseTo(FOR_MS * 0.1)
  })

  test('is frozen stands still, and goes on from there', () => {
    const shown = clocks(ping([{ kind: 'frozen-clock', atMs: AT_MS, nodes: [1] }]).observations)
    expect(new Set(shown.filter(during).map(({ monotonicMs }) => monotonicMs)).size).toBe(1)
    const [first, last] = [shown[0]!, shown.at(-1)!]
    expect(last.monotonicMs - first.monotonicMs).toBeCloseTo(last.atMs - first.atMs - FOR_MS)
  })

  test('jumps shows another hour, while the monotonic one does not notice', () => {
    const shown = clocks(
      ping([{ kind: 'wall-jump', atMs: AT_MS, nodes: [1], amount: -3_600_000 }]).observations,
    )
    const [first, last] = [shown[0]!, shown.at(-1)!]
    expect(last.monotonicMs - first.monotonicMs).toBeCloseTo(last.atMs - first.atMs)
    expect(last.wallMs - first.wallMs).toBeCloseTo(last.atMs - first.atMs - 3_600_000)
  })
})
