import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type EventTopic, outsideTransaction } from '../../src/transaction/index.ts'
import { NODE_FILE_WORLD } from '../../src/transaction/resource/sqlite/file-world.ts'
import { add, move, openFileBank, openFiles } from './file-bank.ts'
import { connectWithManualTimeout, gate } from './manual-timeout.ts'

const WAIT = { timeout: 30_000 }

/** Where many wait for a file, the last one waits for all the others, however slow the machine is. */
const IN_LINE = { lockTimeoutMs: 60_000, timeoutMs: 60_000, leaseMs: 60_000 }

describe('a transaction over two SQLite files', () => {
  it('commits in both, and both show it afterwards', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start()
    const result = await transactions.run(async (tx) => {
      await Promise.all([add(tx, bank.left, -10), add(tx, bank.right, 10)])
      return 'moved'
    })
    expect(result).toBe('moved')
    expect(await bank.balances()).toEqual([90, 110])
    expect(await bank.prepared()).toBe(0)
  })

  it('changes nothing if its function throws, and passes on what that threw', async () => {
    const bank = await openFileBank()
    const soldOut = new Error('sold out')
    const run = (await bank.start()).run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      throw soldOut
    })
    await expect(run).rejects.toBe(soldOut)
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('changes nothing if one of them finds at the end that it cannot commit', async () => {
    const bank = await openFileBank()
    await bank.right.query('create table note (account references account deferrable initially deferred)')
    const transactions = await bank.start()
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await (await tx.use(bank.right)).query('insert into note values (2)')
    })
    await expect(run).rejects.toMatchObject({
      code: 'TX_ABORTED',
      outcome: 'not-executed',
      message: expect.stringContaining('a foreign key of note'),
    })
    expect(await bank.balances()).toEqual([100, 100])
    await move(transactions, bank)
    expect(await bank.balances()).toEqual([90, 110])
  })

  it('hides uncommitted changes, and blocks other writers meanwhile', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start()
    let late: Promise<unknown> | undefined
    await transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      expect(await bank.balances()).toEqual([100, 100])
      late = outsideTransaction(() => bank.left.query('update account set balance = balance * 2'))
    })
    await late
    expect(await bank.balances()).toEqual([180, 110])
  })

  it('waits for those of other processes, and they for it', async () => {
    const bank = await openFileBank()
    const others = await openFiles(bank.folder)
    const both = [await bank.start(IN_LINE), await bank.start({ ...IN_LINE, databases: others })]
    const moving = Array.from({ length: 20 }, (_, i) =>
      move(both[i % 2]!, i % 2 ? { ...bank, ...others } : bank, 1),
    )
    await Promise.all(moving)
    expect(await bank.balances()).toEqual([80, 120])
  })

  it('is briefly half visible to plain reads, and never to other transactions', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start(IN_LINE)
    const seen = new Set<number>()
    const total = (): Promise<number> =>
      transactions.run(async (tx) => {
        const [left, right] = [await tx.use(bank.left), await tx.use(bank.right)]
        const text = 'select balance from account'
        return (await left.query(text)).rows[0].balance + (await right.query(text)).rows[0].balance
      })
    const moving = Array.from({ length: 20 }, () => move(transactions, bank, 1))
    const reading = Array.from({ length: 20 }, async () => seen.add(await total()))
    await Promise.all([...moving, ...reading])
    expect([...seen]).toEqual([200])
    expect(await bank.balances()).toEqual([80, 120])
  })

  it('ends a deadlock that neither file can see, and one that is run again succeeds', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start({ lockTimeoutMs: 300 })
    let [arrived, both] = [0, () => {}]
    const met = new Promise<void>((resolve) => {
      both = resolve
    })
    const ended = [
      [bank.left, bank.right],
      [bank.right, bank.left],
    ].map((files) =>
      transactions.run(async (tx) => {
        await add(tx, files[0]!, 1)
        if (++arrived === 2) both()
        await met
        await add(tx, files[1]!, 1)
      }),
    )
    const failed = (await Promise.allSettled(ended)).filter(({ status }) => status === 'rejected')
    expect(failed.length).toBeGreaterThan(0)
    for (const { reason } of failed as PromiseRejectedResult[])
      expect(reason).toMatchObject({ code: 'TX_CONFLICT', outcome: 'not-executed' })
    await move(transactions, bank)
    const [left, right] = await bank.balances()
    expect(left + right).toBe(200 + 2 * (2 - failed.length))
  })

  it('lets a function that takes too long change nothing, whatever it still does', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start({ timeoutMs: 300 })
    let late: Promise<unknown> = Promise.resolve()
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      const left = await tx.use(bank.left)
      late = vi.waitFor(async () => {
        const refused = left.query('update account set balance = 0')
        await expect(refused).rejects.toMatchObject({ code: 'TX_OVER' })
      }, WAIT)
      await late
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    await late
    await move(transactions, bank)
    expect(await bank.balances()).toEqual([90, 110])
  })

  it('keeps nothing for a function that hangs, and begins no step for it', async () => {
    const { left } = await openFileBank()
    const { transactions, timeOut } = await connectWithManualTimeout({ left })
    // Those of files keep the process alive.
    const timers = new Set<object>()
    const world = vi.spyOn(NODE_FILE_WORLD, 'timers', 'get').mockReturnValue({
      after(_, action) {
        timers.add(action)
        return { cancel: () => void timers.delete(action) }
      },
    })
    onTestFinished(() => world.mockRestore())
    const action = vi.fn()
    const step = transactions.step('late', { action, cancel: action })
    // The first step starts a sweep of the barrier table, which has a session of its own.
    await transactions.pivotsOpened
    await expect.poll(() => timers.size).toBe(0)
    let call!: () => Promise<unknown>
    const run = transactions.run(async (tx) => {
      await add(tx, left, -10)
      expect(timers.size).toBe(1)
      call = () => tx.call(step, {})
      timeOut()
      await gate().opened
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expect(call()).rejects.toMatchObject({ code: 'TX_OVER' })
    await transactions.close()
    expect(action).not.toHaveBeenCalled()
    expect(timers.size).toBe(0)
  })

  it('reads whole numbers of 64 bits as they are', async () => {
    const { left } = await openFileBank()
    const numbers = [1, 0.5, 2 ** 53 - 1, 2n ** 53n, 2n ** 53n + 1n, -(2n ** 63n)]
    for (const n of numbers) expect((await left.query('select $1 as n', [n])).rows).toEqual([{ n }])
  })

  it('commits what it has seen of a row that refers to itself, and gives no number twice', async () => {
    const { start, left, right, prepared } = await openFileBank()
    await left.query(
      'create table node (id integer primary key autoincrement, up references node on update cascade)',
    )
    await left.query('insert into node values (1, 1)')
    await (await start()).run(async (tx) => {
      await add(tx, right, 1)
      const nodes = await tx.use(left)
      await nodes.query('update node set id = 2')
      await nodes.query('insert into node default values')
      await nodes.query('delete from node where id = 3')
    })
    await expect.poll(prepared).toBe(0)
    await left.query('insert into node default values')
    expect((await left.query('select * from node')).rows).toEqual([
      { id: 2, up: 2 },
      { id: 4, up: null },
    ])
  })

  it('does not take a write to a virtual table for a read', async () => {
    const { start, left } = await openFileBank()
    await left.query('create virtual table words using fts5 (word)')
    const withStep = async (createTables: boolean) => {
      const transactions = await start({ databases: { left }, createTables })
      const step = transactions.step('nothing', { async action() {}, async cancel() {} })
      await transactions.pivotsOpened
      return (text: string): Promise<unknown> =>
        transactions.run(async (tx) => {
          await tx.call(step, {})
          return (await (await tx.use(left)).query(text)).rows
        })
    }
    await (await start({ databases: { left } })).close()
    // Without the barrier table the file is no pivot, and must prepare.
    const inTwoPhases = await withStep(false)
    await expect(inTwoPhases(`insert into words values ('milk')`)).rejects.toThrow('the virtual table words')
    const run = await withStep(true)
    await run(`insert into words values ('tea')`)
    expect((await left.query('select op from fenbu_barrier')).rows).toEqual([{ op: 'action' }])
    expect(await run('select * from words')).toEqual([{ word: 'tea' }])
    expect((await left.query('select op from fenbu_barrier')).rowCount).toBe(1)
  })

  it('drops a column if it has no other database', async () => {
    const { start, left } = await openFileBank()
    await (await start()).run(async (tx) =>
      (await tx.use(left)).query('alter table account drop column balance'),
    )
    expect((await left.query('select * from account')).rows).toEqual([{ id: 1 }])
  })

  it('changes tables only if it has no other database', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start()
    const create = async (withOther: boolean): Promise<void> =>
      transactions.run(async (tx) => {
        if (withOther) await add(tx, bank.right, 1)
        const left = await tx.use(bank.left)
        await left.query('create table note (text)')
        await left.query(`insert into note values ('a')`)
      })
    await expect(create(true)).rejects.toMatchObject({
      message: expect.stringContaining('no other database'),
    })
    await create(false)
    await transactions.run(async (tx) => {
      await add(tx, bank.right, 1)
      await (await tx.use(bank.left)).query(`insert into note values ('b')`)
    })
    expect((await bank.left.query('select text from note')).rows).toEqual([{ text: 'a' }, { text: 'b' }])
  })

  it('is refused where it could not be kept: with triggers, and with the log in the same file', async () => {
    const bank = await openFileBank()
    const logWithin = bank.start({ log: `sqlite:${bank.folder}/left.db` })
    await expect(logWithin).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await bank.left.query(
      'create trigger twice after insert on account begin update account set balance = 2 * balance; end',
    )
    await expect(bank.start()).rejects.toMatchObject({
      code: 'TX_PREPARE_DISABLED',
      message: expect.stringContaining('the trigger twice'),
    })
    const alone = await bank.start({ databases: { left: bank.left } })
    await alone.run((tx) => add(tx, bank.left, 1))
    expect(await bank.balances()).toEqual([101, 100])
  })

  it('sends its events once it has committed, and handles a message once', async () => {
    const bank = await openFileBank()
    const sent: string[] = []
    const topic: EventTopic<{ readonly id: string }> = {
      name: 'created',
      publish: async ({ id }) => void sent.push(id),
    }
    const transactions = await bank.start({ service: 'shop', topics: [topic] })
    const failing = transactions.run(async (tx) => {
      await tx.publish(topic, { id: 'never' })
      throw new Error('sold out')
    })
    await expect(failing).rejects.toThrow('sold out')
    await transactions.run(async (tx) => {
      await add(tx, bank.left, -1)
      await add(tx, bank.right, 1)
      await tx.publish(topic, { id: 'a' })
      await tx.publish(topic, { id: 'b' })
    })
    await vi.waitFor(() => expect(sent.toSorted()).toEqual(['a', 'b']), WAIT)
    await vi.waitFor(async () => {
      expect((await bank.left.query('select * from fenbu_event')).rows).toEqual([])
    }, WAIT)
    const deliver = transactions.idempotent('delivery', bank.right, (_: unknown, tx) =>
      add(tx, bank.right, 5),
    )
    await Promise.all([1, 2, 3].map(() => deliver({}, { messageId: 'one' })))
    expect(await bank.balances()).toEqual([99, 106])
  })
})
