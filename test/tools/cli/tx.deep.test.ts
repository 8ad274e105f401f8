import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { TransactionId } from '../../../src/protocols/atomic-commit/index.ts'
import { connect } from '../../../src/transaction/index.ts'
import { commitMarkerOf } from '../../../src/transaction/resource/commit-markers.ts'
import { isMySql, startRealMariaDb } from '../../interop/real-mariadb.ts'
import { type Bank, type BankServer, startBankServer } from '../../transaction/bank.ts'
import { leaveMysqlBranch, openMixedBank } from '../../transaction/mixed-bank.ts'
import { EXIT, fenbu } from './command-line.ts'

let server: BankServer
beforeAll(async () => {
  server = await startBankServer()
})
afterAll(() => server.stop())

describe('fenbu tx', () => {
  it('lists in-doubt transactions with their state, and recovers those of dead coordinators', async () => {
    const bank = await server.open()
    const { urls, left } = bank
    await (await connect({ log: urls.left, databases: { left, right: bank.right } })).close()
    await left.query(
      `insert into fenbu_coordinator values ('gone', 3, '{left,right}', now() - interval '1 s')`,
    )
    await left.query(`insert into fenbu_decision values ('gone/3/1', 'gone', '{left,right}')`)
    const gids = ['gone/3/1', 'gone/3/2', 'foreign/1/1']
    for (const gid of gids) await prepare(bank, gid)
    const options = optionsOf(urls)

    const listed = await fenbu('tx', 'list', ...options)
    const lines = listed.stdout
      .trimEnd()
      .split('\n')
      .map((line) => line.split('\t'))
    expect(lines.slice(1).map(([gid, waiting, , state]) => [gid, waiting, state])).toEqual([
      ['gone/3/1', 'left,right', expect.stringContaining('committed, but')],
      ['gone/3/2', 'left,right', expect.stringContaining('will be rolled back')],
      ['foreign/1/1', 'left,right', expect.stringContaining('is not in this log')],
    ])
    const shown = await fenbu('tx', 'show', 'fenbu:gone/3/2:left', ...options)
    expect(shown.stdout).toMatch(/^transaction {2}gone\/3\/2$/m)
    expect(shown.stdout).toMatch(/^left {9}locks rows of \S*sale\S* as user postgres$/m)
    expect(shown.stdout).toMatch(/^action .*run: fenbu tx resolve$/m)

    expect(await fenbu('tx', 'resolve', ...options)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '2 finished\n',
    })
    expect(JSON.parse((await fenbu('tx', 'list', ...options, '--json')).stdout)).toEqual([
      {
        gid: 'foreign/1/1',
        state: 'unknown',
        missing: [],
        databases: ['left', 'right'],
        forgotten: [],
        steps: [],
        sinceMs: expect.any(Number),
      },
    ])
    expect(await fenbu('tx', 'resolve', '--roll-back-unknown', ...options)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '1 finished\n',
    })
    expect((await fenbu('tx', 'show', 'foreign/1/1', ...options)).stdout).toContain('is not in doubt')
    for (const pool of [left, bank.right])
      expect((await pool.query('select * from sale')).rows).toEqual([{ id: 'gone/3/1' }])
  })

  it('shows why a compensation fails, and drops the step once it is resolved manually', async () => {
    const { urls, left } = await server.open()
    const transactions = await connect({ log: urls.left, databases: { left } })
    onTestFinished(() => transactions.close())
    const charge = transactions.step('charge', {
      action: async () => {},
      cancel: async () => {
        throw new Error('the bank has closed')
      },
    })
    let gid = ''
    const run = transactions.run(async (tx) => {
      gid = tx.gid
      await tx.call(charge, {})
      throw new Error('sold out')
    })
    await expect(run).rejects.toThrow('sold out')
    const options = ['--url', urls.left, '--database', `left=${urls.left}`]
    const line = `^${gid}\tcharge\t\\S+\trolled back.*the bank has closed`
    expect((await fenbu('tx', 'list', ...options)).stdout).toMatch(new RegExp(line, 'm'))
    const shown = await fenbu('tx', 'show', gid, ...options)
    expect(shown.stdout).toMatch(/^steps {8}charge$/m)
    expect(shown.stdout).toMatch(/^action .*--steps-resolved/m)
    // The command cannot run the application's steps.
    expect(await fenbu('tx', 'resolve', ...options)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '0 finished\n',
    })
    const done = await fenbu('tx', 'resolve', '--steps-resolved', gid, ...options)
    expect(done).toMatchObject({ exitCode: EXIT.OK, stdout: '1 finished\n' })
    expect((await fenbu('tx', 'show', gid, ...options)).stdout).toContain('is not in doubt')
  })

  it('shows a lost branch until it is marked as repaired', async () => {
    const { urls, left, right } = await server.open()
    await (await connect({ log: urls.left, databases: { left, right } })).close()
    await left.query(`insert into fenbu_coordinator values ('robbed', 3, '{left,right}', now() - interval '1 s');
      insert into fenbu_decision values ('robbed/3/1', 'robbed', '{right}')`)
    const tx = (...words: string[]) => fenbu('tx', ...words, ...optionsOf(urls))
    expect(await tx('resolve')).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringMatching(/robbed\/3\/1.* in right was lost.*--repaired/),
    })
    expect((await tx('list')).stdout).toMatch(/^robbed\/3\/1\tright\t-\t.* in right was lost/m)
    expect((await tx('show', 'robbed/3/1')).stdout).toMatch(/^action .*--repaired/m)
    expect(await tx('resolve', '--repaired', 'robbed/3/1')).toMatchObject({ exitCode: EXIT.OK })
    expect(await tx('resolve', '--repaired', 'robbed/3/1')).toMatchObject({ exitCode: EXIT.USAGE })
  })

  it('names the database that recovery lacks', async () => {
    const bank = await server.open()
    const { urls, left, right } = bank
    await (await connect({ log: urls.left, databases: { left, right } })).close()
    await left.query(
      `insert into fenbu_coordinator values ('lost', 3, '{left,right,archive}', now() - interval '1 s')`,
    )
    await prepare(bank, 'lost/3/1')
    const options = optionsOf(urls)
    expect((await fenbu('tx', 'list', ...options)).stdout).toContain('also needs the databases archive')
    expect(await fenbu('tx', 'resolve', '--timeout-ms', '1', ...options)).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('--database is missing for archive'),
    })
  })

  it('recovers branches in MariaDB', async () => {
    const mariadb = await startRealMariaDb()
    onTestFinished(mariadb.stop)
    const { urls, left, right, balances } = await openMixedBank(server, mariadb.url)
    await (await connect({ log: urls.left, databases: { left, right } })).close()
    await left.query(
      `insert into fenbu_coordinator values ('moved', 3, '{left,right}', now() - interval '1 s')`,
    )
    await left.query(`insert into fenbu_decision values ('moved/3/1', 'moved', '{right}')`)
    await right.query('insert into account values (2, 100)')
    for (const [id, gid] of ['moved/3/1', 'foreign/1/1'].entries())
      await leaveMysqlBranch(
        urls.right,
        gid,
        'right',
        `update account set balance = 110 where id = ${id + 1}`,
      )
    expect(await fenbu('doctor', mariadb.url)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: expect.stringMatching(isMySql ? / 9\.[\d.]+: ok/ : /MariaDB.*: ok/),
    })
    const options = optionsOf(urls)
    expect((await fenbu('tx', 'list', ...options)).stdout).toMatch(/^moved\/3\/1\tright\t-\tcommitted/m)
    expect(await fenbu('tx', 'resolve', '--roll-back-unknown', ...options)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '2 finished\n',
    })
    expect(await balances()).toEqual([100, 110])
    expect((await right.query('select balance from account where id = 2'))[0]).toEqual([{ balance: 100 }])
  })

  it('commits a transaction of a lost log with --commit-unknown', async () => {
    const { urls, left, right, balances } = await server.open()
    await (await connect({ log: urls.left, databases: { left, right } })).close()
    await right.query(`begin; update account set balance = 110; prepare transaction 'fenbu:lost/1/1:right'`)
    expect(await fenbu('tx', 'resolve', '--commit-unknown', 'lost/1/1', ...optionsOf(urls))).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '1 finished\n',
    })
    expect(await balances()).toEqual([100, 110])
  })

  it('has its unsafe server settings reported by fenbu doctor', async () => {
    const { exitCode, stdout } = await fenbu('doctor', (await server.open()).urls.left)
    expect(stdout).toMatch(
      /^postgres:.* PostgreSQL \d+.*\n +UNSAFE +fsync is off.*\n +fix +run "alter system set/,
    )
    expect(exitCode).toBe(EXIT.FAILED)
  })

  it('says how to name a database', async () => {
    expect(
      await fenbu('tx', 'list', '--url', 'postgres://localhost/a', '--database', 'orders'),
    ).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('NAME=postgres://'),
    })
  })
})

/** Prepares the branches that a dead coordinator would leave behind. */
async function prepare(bank: Bank, gid: string): Promise<void> {
  for (const side of ['left', 'right'] as const) {
    await bank[side].query('create table if not exists sale (id text)')
    const { owner, low, high } = commitMarkerOf({ transaction: gid as TransactionId, database: side })
    const marker = `insert into fenbu_receipt values ('${owner}', '${low}', '${high}')`
    await bank[side].query(
      `begin; insert into sale values ('${gid}'); ${marker}; prepare transaction 'fenbu:${gid}:${side}'`,
    )
  }
}

/** The log and both databases, as the command line names them. */
function optionsOf({ left, right }: { readonly left: string; readonly right: string }): readonly string[] {
  return ['--url', left, '--database', `left=${left}`, '--database', `right=${right}`]
}
