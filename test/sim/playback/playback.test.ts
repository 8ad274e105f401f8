import { expect, test } from 'vitest'
import { registerModel } from '../../../sim/models/index.ts'
import { Playback, randomPlan, Simulation } from '../../../sim/simulator/index.ts'

const model = registerModel()
const plan = randomPlan(model, 'swarm', 3)

function playback() {
  return new Playback(model, plan, ({ core, disk, pendingWrites }) => ({
    isUp: core !== undefined,
    disk: JSON.stringify(disk),
    pendingWrites: pendingWrites.length,
  }))
}

test('a playback has the same events as the simulation, at the same times', () => {
  const events: string[] = []
  new Simulation(model, plan, { watch: (at, moment) => events.push(JSON.stringify([at, moment])) }).run()
  const healed = events.findIndex((text) => text.includes('"healed"'))
  const played = playback()
  const seen: string[] = []
  for (let number = 0; played.frame(number); number++) {
    const { atMicros, events } = played.frame(number)!
    seen.push(...events.map((moment) => JSON.stringify([atMicros, moment])))
  }
  expect(seen).toEqual(events.slice(0, healed))
})

test('an earlier frame is unchanged, however far the playback has advanced', () => {
  const played = playback()
  const early = JSON.stringify(played.frame(40))
  expect(played.frameAt(2_000_000)).toBeGreaterThan(40)
  expect(JSON.stringify(played.frame(40))).toBe(early)
  const { atMicros } = played.frame(40)!
  expect(played.frame(played.frameAt(atMicros))!.atMicros).toBe(atMicros)
  expect(played.frameAt(-1)).toBe(0)
})

test('a frame shows crashed nodes, messages in flight and pending writes', () => {
  const played = playback()
  const shown = { down: 0, pendingWrites: 0, flights: 0 }
  for (let number = 0; played.frame(number); number++) {
    const { atMicros, nodes, flights } = played.frame(number)!
    shown.down += nodes.filter(({ isUp }) => !isUp).length
    shown.pendingWrites += nodes.filter(({ pendingWrites }) => pendingWrites > 0).length
    shown.flights += flights.length
    for (const { sentMicros, arrivesMicros = Number.POSITIVE_INFINITY } of flights)
      expect(sentMicros <= atMicros && atMicros < arrivesMicros).toBe(true)
    for (const { isUp, pendingWrites } of nodes) expect(isUp || pendingWrites === 0).toBe(true)
  }
  expect(Math.min(...Object.values(shown))).toBeGreaterThan(0)
})
