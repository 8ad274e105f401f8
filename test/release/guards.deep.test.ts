import { describe, expect, it } from 'vitest'
import { extend, rebalance, unguard, verify } from '../../src/dal/internal.ts'
import { commandWith } from '../dal/commands.ts'
import { databases, failure } from '../dal/databases.ts'
import { startRelay } from '../dal/relay.ts'
import { buildRelease, commandOf, importFrom } from './released-build.js'

const build = await buildRelease('1cdbe3aa')
const released = await importFrom(build, 'fenbu/dal')

describe.each(['postgres', 'mariadb', 'mysql'])('release 0.5.0 on %s', (engine) => {
  const made = databases(engine, { ownMySql: true })

  it('cannot insert late into a guarded table, and can rebalance one', async () => {
    const { ds0, ds1, ds2 } = await made.sources(3)
    const tables = { orders: { key: 'k' } }
    const relay = await startRelay(made, ds0)
    const old = made.kysely(released.sharded({ sources: { ds0: relay.url }, tables }))
    await old.schema.createTable('orders').addColumn('k', 'integer').execute()

    relay.before(/insert into .orders/, () => rebalance({ sources: { ds0, ds1 }, tables }, { guard: true }))
    expect((await failure(old.insertInto('orders').values({ k: 7 }))).message).toContain(
      'belongs to another shard',
    )

    const three = { sources: { ds0, ds1, ds2 }, tables }
    expect(await commandWith(made, three, commandOf(build))(['rebalance'])).toMatchObject({ code: 0 })
    const grown = made.kysely(released.sharded(three))
    for (let k = 0; k < 30; k++) await grown.insertInto('orders').values({ k }).execute()
    expect(await verify(three)).toMatchObject([{ rows: 30, misplacedRows: 0 }])
    expect(await unguard(three)).toHaveLength(3)
  })

  it('uses an extended interval with the new configuration only', async () => {
    const sources = await made.sources()
    const until = (to) => ({
      sources,
      tables: { events: { key: 'at', interval: { unit: 'year', from: '2020-01-01', to } } },
    })
    const open = (to) => made.kysely(released.sharded(until(to)))
    await open('2022-01-01').schema.createTable('events').addColumn('at', 'date').execute()
    await extend(until('2024-01-01'))

    const insert = (db) => db.insertInto('events').values({ at: new Date('2023-05-01Z') })
    expect(await failure(insert(open('2022-01-01')))).toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
    await insert(open('2024-01-01')).execute()
    expect(await verify(until('2024-01-01'))).toMatchObject([{ rows: 1, misplacedRows: 0 }])
  })
})
