import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { withSession } from '../../src/sql/table-database.ts'
import { connect, type DatabaseHandle, type Transaction } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { bundledProgram } from '../bundle.ts'
import { type OpenLog, openFile } from './pivot-shop.ts'

const PROGRAM = await bundledProgram('test/transaction/dying-worker.mjs')

type Open = () => Promise<readonly [url: string, database: DatabaseHandle]>

/** The contract for steps, events and messages in every dialect when `dying-worker.mjs` is killed. */
export function itFinishesForAKilledWorker(open: Open, openLog: OpenLog = openFile): void {
  const all = (end: string): string[] =>
    ['after', 'before', 'within'].flatMap((point) => [`${point}: action`, `${point}: ${end}`])

  it.each([
    ['action', ['after: action', 'after: cancel']],
    ['confirm', all('confirm')],
    ['cancel', all('cancel')],
  ])('before, within and after the %s of a step: each is done once, or not at all', async (during, done) => {
    const { transactions, database, note, effects, sagas } = await afterKill(open, openLog, during)
    expect(await sagas()).toBe(3)
    const does = (operation: string) =>
      transactions.guarded(database, (tx, point: string) => note(tx, `${point}: ${operation}`))
    transactions.step('step', { action: does('action'), confirm: does('confirm'), cancel: does('cancel') })
    await expect.poll(sagas).toBe(0)
    expect(await effects()).toEqual(done)
  })

  it('between commit, sending and forgetting, and within a handler: no event is lost, none handled twice', async () => {
    const { transactions, database, note, effects, sent } = await afterKill(open, openLog, 'messages')
    await expect.poll(() => sent.length).toBe(3)
    const [first] = sent
    expect(sent.sort()).toEqual([['committed', expect.any(String)], first, first])
    expect(await transactions.run({ key: 'request' }, async () => 'second')).toBe('first')
    expect(await effects()).toEqual(['after'])
    const handle = transactions.idempotent('handler', database, (point: string, tx) => note(tx, point))
    for (const messageId of ['after', 'within']) await handle(messageId, { messageId })
    expect(await effects()).toEqual(['after', 'within'])
  })
}

/** The next process, after the work leases of the dead one have expired. */
async function afterKill(open: Open, openLog: OpenLog, during: string) {
  const [[url, database], [log, tables]] = [await open(), await openLog()]
  const ask = (text: string) =>
    withSession(databaseOf('database', database), (session) => session.query<{ what: string }>(text))
  await ask('create table effect (what text)')
  const sent: unknown[] = []
  const worker = fork(PROGRAM, [log, url, during])
  worker.on('message', (message) => sent.push(message))
  expect(await once(worker, 'close')).toEqual([null, 'SIGKILL'])

  await tables.query('update fenbu_coordinator set lease_ends_ms = 0')
  await tables.query('update fenbu_saga set due_ms = 0 where decision is not null')
  await ask('update fenbu_event set due_ms = 0')
  const publish = async (event: unknown, { messageId }: { messageId: string }) =>
    void sent.push([event, messageId])
  const transactions = await connect({
    log,
    databases: { database },
    keys: { database },
    service: 'shop',
    topics: [{ name: 'created', publish }],
  })
  onTestFinished(() => transactions.close())
  return {
    transactions,
    database,
    sent,
    async note(tx: Transaction, text: string): Promise<void> {
      const client = (await tx.use(database)) as { query(text: string): Promise<unknown> }
      await client.query(`insert into effect values ('${text}')`)
    },
    effects: async () => (await ask('select what from effect')).map(({ what }) => what).sort(),
    sagas: async () => (await tables.query('select 1 from fenbu_saga')).rows.length,
  }
}
