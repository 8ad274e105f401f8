import { expect, it, vi } from 'vitest'
import { Alarm } from '../../../src/platform/host/index.ts'

it('an alarm that rang can be set to a later time than it rang for', async () => {
  let nowMs = 0
  const set: { readonly dueMs: number; readonly action: () => void }[] = []
  const timers = {
    after(delayMs: number, action: () => void) {
      set.push({ dueMs: nowMs + delayMs, action })
      return { cancel() {} }
    },
  }
  const rang = new Promise<void>((resolve) => {
    const alarm = new Alarm({ monotonicMs: () => nowMs, wallMs: () => nowMs }, timers, () => {
      alarm.setBy(30)
      alarm.setBy(40)
      resolve()
    })
    alarm.setBy(10)
  })
  nowMs = 10
  set[0]!.action()
  await rang
  expect(set.map(({ dueMs }) => dueMs)).toEqual([10, 30])
})

it('an alarm that is due keeps its timer if pending input sets another deadline that has passed', () => {
  let nowMs = 0
  const cancel = vi.fn()
  const timers = { after: () => ({ cancel }) }
  const alarm = new Alarm({ monotonicMs: () => nowMs }, timers, () => {})
  alarm.setAt(10)
  nowMs = 15
  alarm.setAt(12)
  expect(cancel).not.toHaveBeenCalled()
  alarm.setAt(20)
  expect(cancel).toHaveBeenCalledOnce()
})
