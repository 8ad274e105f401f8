import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { closing, openDatabase } from '../sql/clients/databases.ts'

/** `shop` has the log and a listener. A duplicate in `seat` of `stock` fails only when its branch is prepared. */
async function open() {
  const [shopDatabase, stockDatabase] = [await openDatabase('postgres'), await openDatabase('postgres')]
  await stockDatabase.query('create table seat (id int unique deferrable initially deferred)')
  await shopDatabase.query('create table booking (id int)')
  const [shop, stock] = [shopDatabase, stockDatabase].map(({ url }) =>
    new pg.Pool({ connectionString: url }).on('error', () => {}),
  )
  const listener = new pg.Client(shopDatabase.url)
  onTestFinished(async () => void (await Promise.all([shop.end(), stock.end(), listener.end()])))
  const payloads = []
  listener.on('notification', ({ payload }) => payloads.push(payload))
  await listener.connect()
  await listener.query('listen booked')
  const transactions = await closing(connect({ log: shopDatabase.url, databases: { shop, stock } }))

  return {
    shop,
    stock,
    book: (inShop, inStock) =>
      transactions.run(async (tx) => {
        await (await tx.use(shop)).query(inShop)
        await (await tx.use(stock)).query(inStock)
      }),
    /** Notifications arrive in the order of their commits, so one of the listener's own comes last. */
    async delivered() {
      await listener.query(`notify booked, 'last'`)
      await expect.poll(() => payloads.at(-1)).toBe('last')
      return payloads.slice(0, -1)
    },
  }
}

describe('a NOTIFY in a transaction over two databases', () => {
  it('is delivered only after a commit', async () => {
    const { shop, book, delivered } = await open()
    for (const text of [`select pg_notify('booked', 'aborted')`, `NOTIFY booked, 'aborted'`])
      await expect(book(text, 'insert into seat values (1), (1)')).rejects.toMatchObject({
        code: 'TX_ABORTED',
      })
    await book(`notify booked, 'beside a write'`, 'insert into seat values (1)')
    await book(`notify booked, 'beside a read'`, 'select from seat')

    expect(await delivered()).toEqual(['beside a write', 'beside a read'])
    await expect.poll(() => shop.totalCount - shop.idleCount).toBe(0)
  })

  it('follows the outcome also if a function sends it', async () => {
    const { shop, book, delivered } = await open()
    await shop.query(`create function announce(text) returns void language sql
      as $$ select pg_notify('booked', $1) $$`)

    const aborted = book(`select announce('aborted')`, 'insert into seat values (1), (1)')
    await expect(aborted).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await book(`select announce('committed')`, 'insert into seat values (1)')

    expect(await delivered()).toEqual(['committed'])
  })

  it('is reported as lost if its connection closes before the decision', async () => {
    const { shop, stock, book } = await open()
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const [{ name }] = (await shop.query('select current_database() as name')).rows
    // The prepare of `stock` waits until the other branch has been inspected for its vote, and ends that connection.
    await stock.query(`create function disconnect() returns trigger language plpgsql as $$ begin loop
        perform pg_stat_clear_snapshot();
        perform pg_terminate_backend(pid, 10000) from pg_stat_activity
          where datname = '${name}' and state = 'idle in transaction' and query like '%as inspected%';
        if found then return null; end if;
        perform pg_sleep(0.01);
      end loop; end $$;
      create constraint trigger disconnect after insert on seat initially deferred for each row execute function disconnect()`)

    await book(`notify booked, 'a'`, 'insert into seat values (1)')
    expect((await stock.query('select id from seat')).rows).toEqual([{ id: 1 }])
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('NOTIFY in shop'), {
      type: 'FenbuNotificationLost',
    })
  })

  it('rolls the transaction back if its branch has also written', async () => {
    const { book, delivered } = await open()
    const booking = book(`insert into booking values (1); notify booked, 'a'`, 'insert into seat values (1)')
    await expect(booking).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringContaining('NOTIFY'),
    })
    expect(await delivered()).toEqual([])
  })
})
