import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { RuleBook } from '../../src/governance/core/index.ts'
import { connect } from '../../src/index.ts'

it('a timeout names the rule or the option that set it', async () => {
  const book = RuleBook.of({ format: 1, rules: [{ service: 'stock', method: 'ruled', timeoutMs: 20 }] })
  const current = { version: 1, book }
  const rules = { name: 'fixed', current, subscribe: () => () => {} }
  const silent = createServer((socket) => socket.resume().on('error', () => {})).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  onTestFinished(() => void silent.close())
  await using app = await connect(`static:stock=127.0.0.1:${silent.address().port}`, {
    consume: { timeoutMs: 30 },
    governance: { rules },
  })
  const messageOf = (call) => call.then(String, ({ message }) => message)
  const stock = app.service('stock')
  expect(await messageOf(stock.plain())).toContain('30 ms (timeoutMs of the RPC client, consume.timeoutMs')
  expect(await messageOf(app.service('stock', { timeoutMs: 25 }).plain())).toContain(
    '25 ms (timeoutMs of service())',
  )
  expect(await messageOf(stock.ruled())).toContain(
    '20 ms (timeoutMs of the governance rule for calls to stock.ruled)',
  )
  expect(await messageOf(stock.with({ timeoutMs: 15 }).ruled())).toContain('15 ms (timeoutMs of the call)')
})
