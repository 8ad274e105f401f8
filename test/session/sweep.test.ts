import { expect, test } from 'vitest'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { deferred } from '../governance/fake-world.ts'

test('a failed sweep is in the status until a batch succeeds, and close waits for the batch in flight', async () => {
  const events = []
  const [isLastStarted, last] = [deferred(), deferred()]
  const batches = [
    () => Promise.reject(new Error('connection refused')),
    async () => 1_000,
    () => {
      isLastStarted.resolve()
      return last.promise.finally(() => events.push('swept'))
    },
  ]
  const backend = {
    name: 'postgres://shop',
    sweep() {
      events.push(sessions.status.sweepProblem)
      return batches.shift()()
    },
    close: async () => void events.push('closed'),
  }
  const sessions = new Sessions(
    backend,
    undefined,
    resolveSessionsOptions({ namespace: 'shop', sweepIntervalMs: 1 }),
  )
  await isLastStarted.promise
  const closing = sessions.close()
  last.resolve(1_000)
  await closing
  expect(events).toEqual([
    undefined,
    expect.stringContaining('connection refused'),
    undefined,
    'swept',
    'closed',
  ])
})
