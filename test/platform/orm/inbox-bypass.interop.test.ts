import { expect, it, onTestFinished, vi } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { runStep } from '../../../src/transaction/saga/running-step.ts'
import { closing, openShop, recordingTopic } from './databases.ts'

function recordWarnings() {
  const warnings = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    if (options?.type === 'FenbuBypassedTransaction') warnings.push(text)
  })
  onTestFinished(() => spy.mockRestore())
  return warnings
}

it.each([
  ['typeorm', 'postgres'],
  ['sequelize', 'postgres'],
  ['knex', 'postgres'],
  ['driver', 'postgres'],
  ['driver', 'mysql'],
])('the inbox warns once of a handler that bypasses its transaction: %s on %s', async (name, dialect) => {
  const [{ client, insert, ids }, topic, warnings] = [
    await openShop(name, dialect),
    recordingTopic(),
    recordWarnings(),
  ]
  const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
  const inbox = await closing(openInbox(client))
  const bypass = (id) => insert(name === 'sequelize' ? undefined : client, id)
  let end!: (value?: unknown) => void
  const ended = new Promise((resolve) => (end = resolve))
  let later: unknown
  await inbox.idempotent('right', async (id, tx) => {
    await insert(tx, id)
    await outbox.publish(tx, topic, id)
    await outbox.flush()
    later = ended.then(() => bypass(2))
  })(1, { messageId: 'm' })
  end()
  await later
  expect(warnings).toEqual([])
  for (const id of [3, 4]) await inbox.idempotent('wrong', bypass)(id, { messageId: `m-${id}` })
  expect([await ids(), warnings]).toEqual([[1, 2, 3, 4], [expect.stringContaining('inbox.once()')]])
})

it.each(['guarded', 'guard'])('inbox.%s warns too, and close restores the pool', async (method) => {
  const [{ client, insert, transaction }, warnings] = [await openShop('driver', 'postgres'), recordWarnings()]
  const inbox = await closing(openInbox(client))
  const bypass = () => insert(client, 1)
  const work =
    method === 'guarded' ? inbox.guarded(bypass) : () => transaction((tx) => inbox.guard(tx, bypass))
  await runStep({ gid: 'g', number: 1, operation: 'action' }, work)
  await inbox.close()
  expect([warnings.length, Object.hasOwn(client, 'connect')]).toEqual([1, false])
})
