// Checks the workload with plain SQL. An action adds a row with the amount 1, and its compensation one with -1. The operations of
// a run are numbered from 1 to 4, so the sum of the amounts so far is the number of the last operation that is in effect.
import { expect } from 'vitest'
import { closing } from '../../sql/clients/databases.ts'
import { type Database, openDatabase } from './databases.ts'

const SERIAL = { postgres: 'serial', mysql: 'integer auto_increment', sqlite: 'integer' }
const IN_EFFECT = '(select coalesce(sum(amount), 0) from effect where run = id)'
const IN_EFFECT_BEFORE = '(select coalesce(sum(amount), 0) from effect where run = e.run and seq < e.seq)'

/** Each query lists the runs with one violation. */
const VIOLATIONS = {
  'is unfinished': `select id from fenbu_workflow where state not in ('done', 'unread')`,
  'has completed without each effect once': `select id from fenbu_workflow where outcome = 'completed' and ${IN_EFFECT} <> 4`,
  'is not undone': `select id from fenbu_workflow where outcome <> 'completed' and ${IN_EFFECT} <> 0`,
  'has an action twice or out of order': `select run as id from effect e where amount = 1 and ${IN_EFFECT_BEFORE} <> operation - 1`,
  'has a compensation twice or out of order': `select run as id from effect e where amount = -1 and ${IN_EFFECT_BEFORE} <> operation`,
  // Unlike a step, a transaction is never compensated in order to be repeated.
  'has repeated a transaction':
    'select run as id from effect where operation in (2, 4) group by run, operation, amount having count(*) > 1',
  'is kept for ever': `select id from fenbu_workflow where state = 'done' and due_ms = ${Number.MAX_SAFE_INTEGER}`,
  'has effects without a row':
    'select run as id from effect where run not in (select id from fenbu_workflow)',
}

/** Creates the table of effects, and connects to its database until the end of the test. */
export async function openChecker(url: string): Promise<Database> {
  const database = await closing(openDatabase(url))
  await database.query(
    `create table effect (seq ${SERIAL[database.dialect]} primary key, run varchar(200), operation integer, amount integer)`,
  )
  await database.query('create index effect_run on effect (run)')
  return database
}

export async function violationsIn(database: Database): Promise<string[]> {
  const found = new Set<string>()
  for (const [violation, text] of Object.entries(VIOLATIONS))
    for (const { id } of await database.query(text)) found.add(`${id} ${violation}`)
  return [...found]
}

/** `outcomes` has the expected outcome of every run, by id. */
export async function expectConsistent(database: Database, outcomes: Record<string, string>): Promise<void> {
  const rows = await database.query('select id, outcome from fenbu_workflow')
  expect(Object.fromEntries(rows.map(({ id, outcome }) => [String(id), String(outcome)]))).toEqual(outcomes)
  expect(await violationsIn(database)).toEqual([])
}
