// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { describe, expect, it } from 'vitest'
import { started } from '../../src/workflow/core/index.ts'
import { encode } from '../../src/workflow/values.ts'
import { openShop } from '../sql/clients/databases.ts'
import { statementsOf } from '../sql/earlier-tables.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { open } from './setup.ts'

/** The table as 0.6.0 creates it. */
function earlierTable(dialect) {
  const [key, text] = dialect === 'mysql' ? ['varbinary(800)', 'longblob'] : ['text', 'text']
  const table = `create table fenbu_workflow (name ${key} not null, id ${key} not null, version integer not null, format integer not null,
    state ${key} not null, outcome ${key}, queue ${key}, due_ms bigint not null, owner ${key}, stamp ${key} not null,
    takeovers integer not null, mutex ${key} unique, record ${text} not null, primary key (name, id), unique (queue, due_ms, id)`
  if (dialect === 'mysql') return [`${table}, index (state, due_ms)) engine = InnoDB row_format = dynamic`]
  return [
    `${table})`,
    `create index ${dialect === 'sqlite' ? 'fenbu_workflow_index' : ''} on fenbu_workflow (state, due_ms)`,
  ]
}

const LAYOUT = {
  postgres: `select concat_ws(' ', ordinal_position, column_name, data_type, is_nullable, column_default) as line
    from information_schema.columns where table_name = 'fenbu_workflow'
    union select indexdef from pg_indexes where tablename = 'fenbu_workflow'`,
  mysql: `select concat_ws(' ', ordinal_position, column_name, column_type, is_nullable, column_default) as line
    from information_schema.columns where table_schema = database() and table_name = 'fenbu_workflow'
    union select concat_ws(' ', index_name, seq_in_index, column_name, non_unique)
    from information_schema.statistics where table_schema = database() and table_name = 'fenbu_workflow'`,
  sqlite: `select cid || name || type || "notnull" || coalesce(dflt_value, '') as line from pragma_table_info('fenbu_workflow')
    union select i.name || i.partial || c.seqno || c.name from pragma_index_list('fenbu_workflow') i, pragma_index_info(i.name) c`,
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  async function earlierShop() {
    const shop = await openShop('driver', dialect)
    for (const text of earlierTable(dialect)) await shop.query(text)
    return shop
  }

  it('a table that a start or the printed statements have upgraded equals a new one', async () => {
    const [fresh, upgraded, scripted] = [
      await openShop('driver', dialect),
      await earlierShop(),
      await earlierShop(),
    ]
    for (const { client } of [fresh, upgraded]) await open(client)
    const { stdout } = await fenbu('schema', 'sql', dialect, '--for', 'workflow', '--from', '0.6.0')
    for (const text of statementsOf(stdout)) await scripted.query(text)

    const layoutOf = async ({ query }) =>
      (await query(LAYOUT[dialect])).map(({ line }) => String(line)).sort()
    expect(await layoutOf(fresh)).toContainEqual(expect.stringContaining('fenbu_workflow_deadline'))
    for (const shop of [upgraded, scripted]) expect(await layoutOf(shop)).toEqual(await layoutOf(fresh))
  })

  it('the command line names the migration of an earlier table', async () => {
    const { url } = await earlierShop()
    expect((await fenbu('workflow', 'list', '--url', url)).stderr).toContain('fenbu schema migrate')
  })

  it('a backlog from before the upgrade keeps its order, ahead of later runs', async () => {
    const { client, query } = await earlierShop()
    const ids = Array.from({ length: 140 }, (_, index) => 900 - index)
    const tuples = ids.map((id, index) => {
      const start = {
        name: 'sync',
        id: String(id),
        version: 1,
        uid: `uid${id}`,
        retentionMs: 1e9,
        input: encode('', 1),
      }
      const { dueMs, record } = started(start, Date.now() - 30_000 + 10 * index)
      return `('sync', '${id}', 1, 1, 'live', null, '1 1 sync', ${dueMs}, null, 'stamp', 0, null, '${JSON.stringify(record)}')`
    })
    await query(`insert into fenbu_workflow values ${tuples}`)

    const workflows = await open(client)
    await workflows.handle('sync').start(1, 1)
    const begun = []
    workflows.define('sync', ({ id }) => void begun.push(Number(id)), {
      perKey: { key: (key) => key, limit: 50 },
    })
    await workflows.advance(0)
    expect(begun).toEqual([...ids, 1])
  })
})
