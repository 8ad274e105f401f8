import { describe, expect, test } from 'vitest'
import { checkLinearizability, seededRandom } from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'
import { isLinearizable } from './brute-force.ts'
import { legalHistory, withOneResultChanged } from './random-operations.ts'
import { SAMPLES } from './samples.ts'

const HISTORIES = Math.ceil(1_000 * effort)

describe.each(SAMPLES)('histories of a $name', (sample) => {
  const { object } = sample

  test('that come from one are legal', () => {
    for (let seed = 0; seed < HISTORIES; seed++) {
      const random = seededRandom(seed)
      const history = legalHistory(sample, random, { processes: 4, operations: 30, lost: 0.1 })
      expect(checkLinearizability(history, object), `seed ${seed}`).toEqual({ verdict: 'legal' })
    }
  })

  test('in which a result was changed are judged as by trying every order', () => {
    let illegal = 0
    for (let seed = 0; seed < HISTORIES; seed++) {
      const random = seededRandom(seed)
      const drawn = legalHistory(sample, random, { processes: 3, operations: 7, lost: 0.2 })
      const history = withOneResultChanged(drawn, random)
      const judged = checkLinearizability(history, object)
      const isLegal = isLinearizable(history, object)
      expect(judged.verdict, `seed ${seed}`).toBe(isLegal ? 'legal' : 'illegal')
      if (judged.verdict !== 'illegal') continue
      illegal++
      // The reported prefix is not linearizable, and is without its last event.
      expect(isLinearizable(judged.events, object), `seed ${seed}`).toBe(false)
      expect(isLinearizable(judged.events.slice(0, -1), object), `seed ${seed}`).toBe(true)
    }
    expect(illegal).toBeGreaterThan(HISTORIES / 40)
  })
})
