import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openVirtualOutbox } from './virtual-outbox.ts'

const POLL_MS = 1_000

async function start() {
  const db = new Libsql(':memory:')
  const sent = []
  const topic = { name: 'placed', publish: async (event) => void sent.push(event) }
  const { outbox, advance } = await openVirtualOutbox(db, [topic])
  onTestFinished(() => outbox.close())
  await advance(1.5 * POLL_MS)
  /** Stores an event as another process would. */
  const leave = (table) =>
    db.exec(
      table === 'fenbu_event'
        ? `insert into fenbu_event (message_id, topic, event, options) values ('a/1', 'placed', '"left"', '{}')`
        : `insert into fenbu_outbox (message_id, topic, event) values ('a/1', 'placed', '"left"')`,
    )
  return { db, outbox, advance, sent, leave }
}

describe('an idle outbox', () => {
  it('polls both tables with one statement, which only reads', async () => {
    const { db, advance } = await start()
    const texts = []
    const prepare = db.prepare.bind(db)
    db.prepare = (text) => texts.push(text) && prepare(text)
    await advance(5 * POLL_MS)
    const polls = texts.filter((text) => /fenbu_(outbox|event)/.test(text))
    expect(polls).toEqual(Array(5).fill(expect.stringMatching(/^select .*fenbu_outbox.*fenbu_event/)))
  })

  it.each(['fenbu_outbox', 'fenbu_event'])('finds an event in %s within one interval', async (table) => {
    const { advance, sent, leave } = await start()
    leave(table)
    await advance(POLL_MS)
    expect(sent).toEqual(['left'])
  })

  it.each([
    ['fenbu_outbox', 'fenbu_event'],
    ['fenbu_event', 'fenbu_outbox'],
  ])('finds an event in %s while %s is unusable, and reports that', async (table, other) => {
    const { db, outbox, advance, sent, leave } = await start()
    db.exec(`drop table ${other}`)
    leave(table)
    await advance(3 * POLL_MS)
    expect(sent).toEqual(['left'])
    expect(outbox.problems).toEqual([expect.stringContaining(other)])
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
