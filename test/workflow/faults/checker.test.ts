import { expect, it } from 'vitest'
import { closing } from '../../sql/clients/databases.ts'
import { expectConsistent, openChecker, violationsIn } from './checker.ts'
import { openWorker, placeOrder } from './workload.ts'

const add = (rows: string) => `insert into effect (run, operation, amount) values ${rows}`

it.each([
  ['paid is unfinished', `update fenbu_workflow set state = 'stuck'`],
  ['paid has completed without each effect once', 'delete from effect where operation = 4'],
  ['declined is not undone', 'delete from effect where operation = 1 and amount = -1'],
  ['paid has an action twice or out of order', 'update effect set operation = 1 where operation = 3'],
  [
    'declined has a compensation twice or out of order',
    'update effect set operation = 5 - operation where amount = -1',
  ],
  ['paid has repeated a transaction', add(`('paid', 4, -1), ('paid', 4, 1)`)],
  ['other has effects without a row', add(`('other', 1, 1)`)],
])('the checker of the fault tests finds that the run %s', async (violation, damage) => {
  const database = await openChecker('sqlite::memory:')
  const fulfil = (await closing(openWorker(database))).define()
  for (const ending of ['paid', 'declined']) await placeOrder(fulfil, { id: ending, ending })
  await expectConsistent(database, { paid: 'completed', declined: 'failed' })

  await database.query(damage)
  expect(await violationsIn(database)).toContain(violation)
})
