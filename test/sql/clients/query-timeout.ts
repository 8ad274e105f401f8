import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'
import { expectFailure } from './databases.ts'

const TIMEOUT_MS = 20

/**
 * Calls `attempt` with a function that inserts the rows 1 and 2. The second waits for a lock and passes `query_timeout` of pg,
 * and so does every ROLLBACK behind it. Then frees the lock. The timeout applies only in between, so that a slow machine does
 * not fail other statements.
 */
export async function failAtQueryTimeout({ url, insert }, attempt): Promise<void> {
  const { Client } = createRequire(new URL('../../interop/package.json', import.meta.url))('pg')
  const rival = new Client(url)
  await rival.connect()
  await rival.query('begin; insert into item values (2)')
  let timeoutMs = 0
  const { query } = Client.prototype
  const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(function (...args) {
    if (this.database === rival.database) this.connectionParameters.query_timeout = timeoutMs
    return query.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  const failing = attempt(async (tx) => {
    await insert(tx, 1)
    timeoutMs = TIMEOUT_MS
    await insert(tx, 2)
  })
  await expectFailure(failing, /Query read timeout/)
  await sleep(10 * TIMEOUT_MS)
  timeoutMs = 0
  await rival.end()
}
