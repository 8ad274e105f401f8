import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { insertEvent, OLD_TABLE } from './event-rows.ts'
import { openVirtualOutbox } from './virtual-outbox.ts'

const POLL_MS = 1_000

async function start(hasOldTable = true) {
  const db = new Libsql(':memory:')
  if (hasOldTable) db.exec(OLD_TABLE)
  const sent = []
  const topic = { name: 'placed', publish: async (event) => void sent.push(event) }
  const { outbox, advance } = await openVirtualOutbox(db, [topic])
  onTestFinished(() => outbox.close())
  await advance(1.5 * POLL_MS)
  /** Stores an event as another process would. */
  const leave = (table) =>
    db.exec(
      table === 'fenbu_event'
        ? insertEvent('placed', '"left"')
        : `insert into fenbu_outbox (message_id, topic, event) values ('a/1', 'placed', '"left"')`,
    )
  return { db, outbox, advance, sent, leave }
}

describe('an idle outbox', () => {
  it.each([
    [false, /^select (?!.*fenbu_outbox).*fenbu_event/],
    [true, /^select .*fenbu_event.*fenbu_outbox/],
  ])('polls with one statement, which only reads; with fenbu_outbox: %s', async (hasOldTable, poll) => {
    const { db, advance } = await start(hasOldTable)
    const texts = []
    const prepare = db.prepare.bind(db)
    db.prepare = (text) => texts.push(text) && prepare(text)
    await advance(5 * POLL_MS)
    const polls = texts.filter((text) => /fenbu_(outbox|event)/.test(text))
    expect(polls).toEqual(Array(5).fill(expect.stringMatching(poll)))
  })

  it.each(['fenbu_outbox', 'fenbu_event'])('finds an event in %s within one interval', async (table) => {
    const { advance, sent, leave } = await start()
    leave(table)
    await advance(POLL_MS)
    expect(sent).toEqual(['left'])
  })

  it('finds an event soon after an operator has dropped fenbu_outbox', async () => {
    const { db, outbox, advance, sent, leave } = await start()
    db.exec('drop table fenbu_outbox')
    leave('fenbu_event')
    await advance(3 * POLL_MS)
    expect([sent, outbox.problems]).toEqual([['left'], []])
  })

  it('reports that fenbu_event is gone, and keeps the events of fenbu_outbox', async () => {
    const { db, outbox, advance, leave } = await start()
    db.exec('drop table fenbu_event')
    leave('fenbu_outbox')
    await advance(3 * POLL_MS)
    expect(outbox.problems).toEqual([expect.stringContaining('fenbu_event')])
    expect(db.prepare('select 1 from fenbu_outbox').all()).toHaveLength(1)
  })

  it('names the database as the source of an error of its driver', async () => {
    const { db, outbox, advance } = await start()
    db.prepare = () => {
      throw new Error('connect ECONNREFUSED')
    }
    await advance(POLL_MS)
    expect(outbox.problems).toEqual([expect.stringMatching(/the database failed.*ECONNREFUSED/)])
  })
})
