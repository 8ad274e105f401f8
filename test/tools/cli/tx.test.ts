import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/coordination/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { openSqlite } from '../../../src/transaction/index.ts'
import { refusedAddress } from '../../free-port.ts'
import { openFileBank } from '../../transaction/file-bank.ts'
import { GID, openTrade } from '../../transaction/services-contract.ts'
import { EXIT, fenbu } from './command-line.ts'

describe('fenbu tx', () => {
  const list = ['tx', 'list', '--url', 'postgres://localhost/orders']

  it('requires --database instead of printing an empty list', async () => {
    expect(await fenbu(...list)).toMatchObject({
      exitCode: EXIT.USAGE,
      stdout: '',
      stderr: expect.stringContaining('--database'),
    })
  })

  it('does not repeat the password in a URL that it refuses', async () => {
    const { stderr } = await fenbu(...list, '--database', 'stock=oracle://me:secret@localhost/stock')
    expect(stderr).toContain('stock=oracle:')
    expect(stderr).not.toContain('secret')
  })

  it('takes mariadb: for mysql:', async () => {
    const url = `mariadb://me:secret@${await refusedAddress()}/stock`
    const { stderr } = await fenbu(...list, '--database', `stock=${url}`)
    expect(stderr).toContain('stock cannot be reached')
    expect(stderr).not.toContain('secret')
  })

  it('rejects an invalid --url instead of connecting to a default PostgreSQL', async () => {
    const { left } = await openFileBank()
    const ended = await fenbu('tx', 'list', '--url', 'decisions.db', '--database', `left=sqlite:${left.path}`)
    expect(ended).toMatchObject({ exitCode: EXIT.USAGE, stderr: expect.stringContaining('sqlite:FILE') })
  })

  it('rejects an application database as the log', async () => {
    const { left, right } = await openFileBank()
    const where = ['--url', `sqlite:${left.path}`, '--database', `right=sqlite:${right.path}`]
    expect(await fenbu('tx', 'resolve', ...where, '--roll-back-unknown')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('has the table account and no decisions'),
    })
  })

  it('warns of databases in the log that were not given', async () => {
    const { left, right, log, start } = await openFileBank()
    await start()
    const given = ['--url', log, '--database', `left=sqlite:${left.path}`, '--database']
    const warning = async (name: string) =>
      (await fenbu('tx', 'list', ...given, `${name}=sqlite:${right.path}`)).stderr
    expect(await warning('rihgt')).toContain('the log also refers to right:')
    expect(await warning('right')).toBe('')
  })

  it('rejects --steps-resolved together with another repair', async () => {
    const { right, log, start } = await openFileBank()
    await start()
    const where = ['--url', log, '--database', `stock=sqlite:${right.path}`]
    const { stderr } = await fenbu('tx', 'resolve', ...where, '--steps-resolved', GID, '--repaired', GID)
    expect(stderr).toContain('give only one of')
  })

  it.each([
    ['--commit-branch', 90],
    ['--roll-back-branch', 100],
  ])('shows a remote branch, and ends it only with %s', async (flag, balance) => {
    const { right } = await openFileBank()
    const { part, targets, books } = await openTrade(right)
    await part.take(10)
    const tx = (...words: string[]) =>
      fenbu('tx', ...words, '--url', targets.log, '--database', `stock=sqlite:${right.path}`)
    expect((await tx('resolve', '--roll-back-unknown')).stdout).toBe('0 finished\n')
    const { stdout } = await tx('show', GID)
    expect(stdout).toMatch(new RegExp(`the calling transaction ${GID}.*rows of account.*${flag}`, 's'))
    expect((await tx('resolve', flag, stdout.split(/\s+/)[1]!)).stdout).toBe('1 finished\n')
    expect(await books()).toEqual([100, balance, 0])
  })

  it('shows the input of a stuck step as text, but not the secret of a remote branch', async () => {
    const { left, log, start } = await openFileBank()
    await (await start({ databases: { left } })).close()
    const input = JSON.stringify({ seat: '17C \u009b2J\u202e' })
    const steps = [
      { number: 1, name: 'service stock', input: '{"secret":"s3cret"}', hasConfirm: true, holdsLocks: true },
      { number: 2, name: 'reserve', input, hasConfirm: false },
    ]
    const file = await openSqlite(log)
    await file.query(
      `insert into fenbu_saga (gid, begun_ms, steps, decision, due_ms) values ($1, 0, $2, 'cancel', 0)`,
      [GID, JSON.stringify(steps)],
    )
    await file.close()
    const tx = async (...words: string[]) =>
      (await fenbu('tx', ...words, '--url', log, '--database', `left=sqlite:${left.path}`)).stdout

    expect((await tx('show', GID)).match(/^input.*/gm)).toEqual([
      'input 2      reserve: {"seat":"17C \\u009b2J\\u202e"}',
    ])
    const listed = await tx('list', '--json')
    expect(JSON.parse(listed)).toMatchObject([{ inputs: [{ number: 2, step: 'reserve', input }] }])
    expect(listed).not.toContain('s3cret')
  })

  it('recovers the coordinator of a database that is gone, with an empty one in its place', async () => {
    const { log, start, left, right } = await openFileBank()
    await (await start({ databases: { left } })).close()
    const file = await openSqlite(log)
    onTestFinished(() => file.close())
    await file.query('update fenbu_coordinator set lease_ends_ms = 0')

    await fenbu(
      'tx',
      'resolve',
      '--url',
      log,
      '--database',
      `left=sqlite:${right.path}`,
      '--replaced',
      'left',
    )
    expect(
      (await file.query('select name from fenbu_coordinator where lease_ends_ms is not null')).rows,
    ).toEqual([])
  })

  it('lists one page', async () => {
    const { right } = await openFileBank()
    const { part, targets } = await openTrade(right)
    await part.take(10)
    const where = ['--url', targets.log, '--database', `stock=sqlite:${right.path}`]
    const page = async (n: string) =>
      JSON.parse((await fenbu('tx', 'list', ...where, '--json', '--page', n)).stdout)
    expect(await page('1')).toHaveLength(1)
    expect(await page('2')).toEqual([])
  })

  it('reaches a replicated log over TLS, and takes no such flag for a log in a file', async () => {
    const { folder, log, start, left } = await openFileBank()
    const pathOf = (name: string): string => `test/platform/host/certificates/${name}`
    const pem = (name: string): string => readFileSync(pathOf(name), 'utf8')
    const tls = { cert: pem('server.crt'), key: pem('server.key') }
    const server = await startServer({ data: `${folder}/server`, port: 0, only: ['coordination'], tls })
    onTestFinished(() => server.close())
    const client = connect(server.url, { tls: { ca: pem('ca.crt') } })
    onTestFinished(() => client.close())
    await (await start({ log: client, databases: { left } })).close()
    const flags = ['--database', `left=sqlite:${left.path}`, '--tls-ca', pathOf('ca.crt')]
    expect(await fenbu('tx', 'resolve', '--url', server.url, ...flags)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '0 finished\n',
    })
    expect((await fenbu('tx', 'list', '--url', log, ...flags)).stderr).toContain(
      'it is a file; leave the flags out',
    )
  })

  it('accepts another database under a known name only with --replaced', async () => {
    const { log, start, left, right } = await openFileBank()
    await (await start({ databases: { left } })).close()
    const file = await openSqlite(log)
    await file.query('update fenbu_coordinator set lease_ends_ms = 0')
    await file.close()
    const resolve = ['tx', 'resolve', '--url', log, '--database', `left=sqlite:${right.path}`]
    expect((await fenbu(...resolve)).stderr).toContain('TX_WRONG_DATABASE')
    expect(await fenbu(...resolve, '--replaced', 'left')).toMatchObject({ exitCode: EXIT.OK })
  })
})
