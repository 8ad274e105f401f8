import { expect, it, onTestFinished } from 'vitest'
import { PermitSource } from '../../src/governance/shared-limits/limit-store.ts'
import { WINDOW_BACKLOG_MAX, WINDOW_REQUESTS_MAX } from '../../src/governance/shared-limits/window-queues.ts'
import { gate } from '../rpc/fixture.ts'

function openStore() {
  const store = { windows: { isFull: () => false }, close() {} }
  const source = new PermitSource('fenbu://limits', async () => store, 500)
  onTestFinished(() => source.close())
  return { source, on: (window, request) => source.onWindow(window, undefined, request) }
}

it('a flood of one key has few requests in the store, is bounded, and delays no other key', async () => {
  const { on } = openStore()
  const answers = gate()
  let sent = 0
  const take = () =>
    on('mallory', () => {
      sent++
      return answers.opened
    })
  const flood = Array.from({ length: WINDOW_BACKLOG_MAX }, take)

  await expect(take()).rejects.toMatchObject({ code: 'GOVERNANCE_OVERLOADED', outcome: 'not-executed' })
  expect(await on('ann', async () => 'answered')).toBe('answered')
  expect(sent).toBe(WINDOW_REQUESTS_MAX)

  answers.open()
  await Promise.all(flood)
  await take()
  expect(sent).toBe(WINDOW_BACKLOG_MAX + 1)
})

it('a store that fails one request while it answers another does not count as down', async () => {
  const { source, on } = openStore()
  const fails = gate()
  const slow = on('ann', () => fails.opened.then(() => Promise.reject(new Error('no answer'))))
  await on('bob', async () => {})
  fails.open()

  await expect(slow).rejects.toMatchObject({ code: 'GOVERNANCE_STORE_UNAVAILABLE', outcome: 'unknown' })
  expect(source.problem).toBeUndefined()
})
