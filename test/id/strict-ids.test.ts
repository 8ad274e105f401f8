import { expect, test } from 'vitest'
import { ID_FORMATS } from '../../src/id/core/index.ts'
import { Sealing } from '../../src/id/sealing.ts'
import { StrictIds } from '../../src/id/strict-ids.ts'
import { NODE_WORLD } from '../../src/id/waiting.ts'
import { FakeWorld, settled } from '../governance/fake-world.ts'

const format = ID_FORMATS.number

test('concurrent strict ids share one request, and never come from a request sent before the call', async () => {
  const time = new FakeWorld()
  const questions: { readonly by: number; answer(): void }[] = []
  let sum = 0
  const counter = {
    add: (by: number) =>
      new Promise<number>((resolve) => {
        sum += by
        const answer = sum
        questions.push({ by, answer: () => resolve(answer) })
      }),
  }
  const world = {
    ...NODE_WORLD,
    clock: { monotonicMs: () => time.nowMs, wallMs: () => time.nowMs },
    timers: time.timers,
  }
  const ids = new StrictIds({ name: 'log', format, sealing: new Sealing('log', format), world }, counter)
  const first = ids.take()
  const others = [ids.take(), ids.take(), ids.take()]
  await settled()
  // The first request was sent at once; the callers that arrived meanwhile share the next one.
  expect(questions.map(({ by }) => by)).toEqual([1])
  questions[0]!.answer()
  await settled()
  expect(questions.map(({ by }) => by)).toEqual([1, 3])
  questions[1]!.answer()
  expect(await Promise.all([first, ...others])).toEqual([1, 2, 3, 4])
})
