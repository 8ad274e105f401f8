// The commands on MySQL. It uses sharedMariaDb, so the deep run repeats this file on MySQL.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createPool } from 'mysql2/promise'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { connect as connectTransactions } from '../../../src/transaction/index.ts'
import { isMySql } from '../../interop/real-mariadb.ts'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import { openFileBank } from '../../transaction/file-bank.ts'
import { startConsole } from '../console/client.ts'
import { accountUrl, listedRights, runMysql } from '../mysql-accounts.ts'
import { EXIT, fenbu } from './command-line.ts'

const XA_RIGHTS = isMySql ? ['xa_recover_admin on *.*'] : []
const STACK_FRAME = /^\s+at /m

async function migratedUrl(modules: string): Promise<string> {
  const url = (await sharedMariaDb()).url
  expect(await fenbu('schema', 'migrate', url, '--for', modules)).toMatchObject({ exitCode: EXIT.OK })
  return url
}

function poolOf(url: string) {
  const pool = createPool(url)
  onTestFinished(() => pool.end())
  return pool
}

describe('fenbu schema', () => {
  it('requires the tables of all modules, unless --for names some', async () => {
    const url = await migratedUrl('outbox,inbox,transaction,fence,id,session,dal')
    const restricted = await accountUrl(url, listedRights('transactions'))

    expect(await fenbu('schema', 'status', restricted)).toMatchObject({
      exitCode: EXIT.FAILED,
      stdout: expect.stringContaining('fenbu_lock\tmissing'),
    })
    expect((await fenbu('schema', 'migrate', restricted)).exitCode).toBe(EXIT.FAILED)
    for (const verb of ['status', 'migrate']) {
      expect((await fenbu('schema', verb, restricted, '--for', 'id,transaction')).exitCode).toBe(EXIT.OK)
      for (const module of ['lock', 'registry', 'log'])
        expect((await fenbu('schema', verb, restricted, '--for', `id,${module}`)).exitCode).toBe(EXIT.FAILED)
    }

    expect((await fenbu('schema', 'migrate', url)).stdout).toContain('fenbu_lock\tcreated')
    expect((await fenbu('schema', 'status', restricted, '--for', 'lock,registry,log')).exitCode).toBe(EXIT.OK)

    // The locks share this table with the ids, and it is named once.
    await runMysql(url, 'drop table fenbu_id')
    expect((await fenbu('schema', 'status', restricted, '--for', 'lock,id')).stderr).toContain(
      'missing or outdated: fenbu_id\n',
    )
  })

  it.each(['lock,id', 'id,lock'])('prints a shared table once for %s', async (modules) => {
    const { stdout } = await fenbu('schema', 'sql', 'mariadb', '--for', modules)
    const tables = stdout.match(/(?<=if not exists )\w+/g)
    expect(tables.sort()).toEqual(['fenbu_id', 'fenbu_lock', 'fenbu_lock_domain'])
  })
})

it('each module works with createTables on and only its listed privileges, and an operator can only read', async () => {
  const [url, ordersUrl] = [
    await migratedUrl('lock,registry,id,session,log'),
    await migratedUrl('transaction'),
  ]
  const stockUrl = await migratedUrl('transaction')
  const urlFor = (module: string) => accountUrl(url, listedRights(module))
  await expect(runMysql(await urlFor('locks'), 'create table other (id int)')).rejects.toThrow('denied')

  const locks = await closing(Promise.resolve(connectLocks(await urlFor('locks'))))
  const { token } = await locks.lock('job')
  expect(await locks.counter('visits').add(2)).toBe(2)

  const registry = await closing(openRegistry(await urlFor('registry'), { cacheFolder: false }))
  await registry.register({ service: 'order', host: 'order.test', port: 7001 })

  const ids = await closing(Promise.resolve(connectIds(await urlFor('ids'))))
  expect(Number(await ids.strict('order').take())).toBe(1)
  expect(String(await (await ids.snowflakes('event')).take())).toMatch(/^\d+$/)

  const sessions = await closing(connectSessions(await urlFor('sessions'), { namespace: 'shop' }))
  await sessions.create({ userId: 'ada' })
  expect(await sessions.destroyAllOf('ada')).toBe(1)

  const participantOf = async (adminUrl: string) => {
    await runMysql(adminUrl, 'create table sale (id int primary key)')
    return poolOf(await accountUrl(adminUrl, [...listedRights('transactions'), ...XA_RIGHTS]))
  }
  const databases = { orders: await participantOf(ordersUrl), stock: await participantOf(stockUrl) }
  const transactions = await closing(connectTransactions({ log: await urlFor('log'), databases }))
  const cancelled = []
  const step = transactions.step('reserve', { action() {}, cancel: (seat) => void cancelled.push(seat) })
  await transactions.run(async (tx) => {
    for (const pool of Object.values(databases))
      await (await tx.use(pool)).query('insert into sale values (1)')
  })
  const refused = transactions.run(async (tx) => {
    await tx.call(step, '17C')
    throw new Error('no money')
  })
  await expect(refused).rejects.toThrow('no money')
  expect(await runMysql(stockUrl, 'select id from sale')).toEqual([{ id: 1 }])
  expect(cancelled).toEqual(['17C'])
  await expect
    .poll(() => runMysql(url, 'select gid from fenbu_decision union select gid from fenbu_saga'))
    .toEqual([])
  expect(transactions.problems).toEqual([])

  const operator = await accountUrl(url, listedRights('operators'))
  const given = async (name: string, adminUrl: string) =>
    `--database=${name}=${await accountUrl(adminUrl, [...listedRights('operators'), ...XA_RIGHTS])}`
  const targets = ['--url', operator, await given('orders', ordersUrl), await given('stock', stockUrl)]
  expect((await fenbu('locks', '--url', operator)).stdout).toContain(
    `job\tlock\tholds\texclusive\t${token.value}`,
  )
  expect((await fenbu('services', '--url', operator)).stdout).toContain('order\torder.test:7001')
  expect(await fenbu('tx', 'list', '--json', ...targets)).toEqual({
    exitCode: EXIT.OK,
    stdout: '[]\n',
    stderr: '',
  })

  const { view } = await startConsole(['--log', operator, ...targets])
  expect(await view('locks')).toMatchObject({ items: [{ name: 'job' }] })
  expect(await view('services')).toMatchObject({ items: [{ name: 'order' }] })
  expect(await view('transactions')).toMatchObject({ items: [] })
})

it('the commands explain a database without tables, and create none', async () => {
  const [{ url }, { left }] = [await sharedMariaDb(), await openFileBank()]
  const failure = (text: RegExp) => ({ exitCode: EXIT.FAILED, stderr: expect.stringMatching(text) })

  expect(await fenbu('locks', '--url', url, '--json')).toMatchObject({ exitCode: EXIT.OK, stdout: '[]\n' })
  expect(await fenbu('services', '--url', url)).toMatchObject(failure(/schema migrate URL --for registry/))
  for (const words of [['list'], ['show', 'a/1/1'], ['resolve', '--roll-back-unknown']]) {
    const ended = await fenbu('tx', ...words, '--url', url, '--database', `left=sqlite:${left.path}`)
    expect(ended).toMatchObject(failure(/^fenbu: mysql:.* lacks the tables of a decision log.*--for log/))
    expect(ended.stderr).not.toMatch(STACK_FRAME)
  }
  expect(await runMysql(url, 'show tables')).toEqual([])
})

it('fenbu tx shows and recovers the transaction of a coordinator that died after its decision', async () => {
  const [{ url }, { left, right }] = [await sharedMariaDb(), await openFileBank()]
  const log = url.replace('mysql:', 'mariadb:')
  const files = [`sqlite:${left.path}`, `sqlite:${right.path}`]
  const child = spawn(process.execPath, ['test/tools/console/dying-coordinator.js', log, ...files])
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  const tx = (...words: string[]) =>
    fenbu('tx', ...words, '--url', log, '--database', `orders=${files[0]}`, '--database', `stock=${files[1]}`)

  const [{ gid, state }] = JSON.parse((await tx('list', '--json')).stdout)
  expect(state).toBe('committed')
  expect((await tx('show', gid)).stdout).toMatch(/^state +committed, but not yet applied/m)
  expect(await tx('resolve')).toMatchObject({ exitCode: EXIT.OK, stdout: '1 finished\n' })
  expect((await right.query('select distinct balance from account')).rows).toEqual([{ balance: 110 }])
  expect((await tx('list', '--json')).stdout).toBe('[]\n')
})

it('fenbu tx records that steps were resolved manually, and that a database was replaced', async () => {
  const [log, { left, right }] = [await migratedUrl('log'), await openFileBank()]
  await (await connectTransactions({ log, databases: { left, right } })).close()
  const steps = JSON.stringify([{ number: 1, name: 'reserve', input: '17', hasConfirm: false }])
  await runMysql(
    log,
    'update fenbu_coordinator set lease_ends_ms = 0',
    `insert into fenbu_saga (gid, begun_ms, steps, decision, due_ms) values ('a/1/1', 0, '${steps}', 'cancel', 0)`,
  )
  const replacement = (await openFileBank()).right
  const databases = [`--database=left=sqlite:${left.path}`, `--database=right=sqlite:${replacement.path}`]
  const tx = (...words: string[]) => fenbu('tx', ...words, '--url', log, ...databases)

  expect((await tx('list')).stderr).toContain('TX_WRONG_DATABASE')
  expect((await tx('resolve', '--replaced', 'right')).exitCode).toBe(EXIT.OK)
  expect((await tx('show', 'a/1/1')).stdout).toMatch(/^input 1 +reserve: 17$/m)
  expect((await tx('resolve', '--steps-resolved', 'a/1/1')).stdout).toBe('1 finished\n')
  expect(await tx('list', '--json')).toMatchObject({ stdout: '[]\n', stderr: '' })
})

it('fenbu tx reports the refusal of a database without a stack trace', async () => {
  const [log, stock] = [await migratedUrl('log'), await migratedUrl('transaction')]
  const url = await accountUrl(stock, ['insert on *'])
  const { exitCode, stderr } = await fenbu('tx', 'list', '--url', log, '--database', `stock=${url}`)
  expect([exitCode, stderr]).toEqual([EXIT.FAILED, expect.stringMatching(/denied|XA_RECOVER_ADMIN/)])
  expect(stderr).not.toMatch(STACK_FRAME)
})

it('fenbu doctor passes a database without the optional tables, and names the privileges that a table lacks', async () => {
  const url = await migratedUrl('lock')
  const complete = await accountUrl(url, [...listedRights('locks'), ...XA_RIGHTS])
  const partial = await accountUrl(url, [
    ...listedRights('ids'),
    'select, insert on fenbu_lock',
    ...XA_RIGHTS,
  ])
  const { exitCode, stdout } = await fenbu('doctor', complete, partial, '--json')
  expect(JSON.parse(stdout)).toMatchObject([
    { findings: [] },
    { findings: [{ severity: 'advice', what: 'the user lacks UPDATE, DELETE on fenbu_lock' }] },
  ])
  expect(exitCode).toBe(EXIT.OK)
})
