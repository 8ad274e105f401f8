// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { closing, restrictedUrl } from '../../sql/clients/databases.ts'
import { openDriver, openFailures, openPrivateDatabase, openRuns, readerUrl } from '../workflow-runs.ts'
import { EXIT, fenbu } from './command-line.ts'

const failure = (text, exitCode = EXIT.FAILED) => ({ exitCode, stderr: expect.stringContaining(text) })
const success = (text) => ({ exitCode: EXIT.OK, stdout: expect.stringContaining(text) })
const confirmationOf = ({ stdout }) => /--repair \S+ --yes/.exec(stdout)[0].split(' ')

function commandsOn(url, ...flags) {
  const run = (verb, ...args) => fenbu('workflow', verb, '--url', url, ...flags, ...args)
  const json = async (verb, ...args) => {
    const { exitCode, stdout, stderr } = await run(verb, '--json', ...args)
    expect(exitCode, stderr).toBe(EXIT.OK)
    return JSON.parse(stdout)
  }
  return { run, json, ids: async (...args) => (await json('list', ...args)).runs.map(({ id }) => id) }
}

describe.each(['postgres', 'mysql', 'sqlite'])('fenbu workflow on %s', (dialect) => {
  it('restarts one run or many, and triggers a job', async () => {
    const { url, notify, report } = await openFailures(dialect)
    const { run, ids } = commandsOn(url)
    const all = ['--workflow', 'notify', '--state', 'failed']

    expect((await run('restart', ...all)).stdout).toContain('2 would be restarted, 1 refused')
    expect(await run('restart', ...all, '--since', '2999-01-01T00:00Z', '--yes')).toMatchObject(
      success('0 restarted'),
    )
    expect(await run('restart', 'A-1')).toMatchObject(success('Restarted'))
    expect(await run('restart', ...all, '--yes')).toMatchObject(failure('1 of 2 runs were not restarted'))
    await Promise.all([notify.result('A-1'), notify.result('A-2')])
    expect((await ids(...all)).sort()).toEqual(['declined', 'refunded'])

    expect(await run('trigger', 'report', '--at', '2020-01-01T08:00+08:00')).toMatchObject(
      success('version 2'),
    )
    await report.result('2020-01-01T00:00:00.000Z')
    expect(await run('trigger', 'notify')).toMatchObject(failure('not those of a schedule'))
    for (const args of [
      ['restart'],
      ['restart', 'A-1', ...all],
      ['trigger', 'report', '--at', '2020-02-30T00:00Z'],
    ])
      expect((await run(...args)).exitCode).toBe(EXIT.USAGE)
  })

  it('shows the delay, the priority and the deadline of a run', async () => {
    const { url, fulfil } = await openRuns(dialect)
    const [at, deadline] = ['2090-01-01T00:00:00.000Z', '2091-01-01T00:00:00.000Z']
    await fulfil.start('later', undefined, { at: new Date(at), deadline: new Date(deadline), priority: -3 })
    const { run } = commandsOn(url)
    expect((await run('list')).stdout).toMatch(
      new RegExp(`later\t.*\twaiting \\(delayed\\)\t.*\t${at}\t-\t-3\t${deadline}`),
    )
    expect((await run('show', 'later')).stdout).toMatch(
      new RegExp(`priority +-3\n.*delayed +until ${at}\n.*deadline +${deadline}`, 's'),
    )
  })

  it('retries all stuck runs of a workflow', async () => {
    const { run, ids } = commandsOn((await openRuns(dialect)).url)
    expect(await run('retry', '--workflow', 'fulfil', '--state', 'stuck', '--yes')).toMatchObject(
      success('1 retried'),
    )
    expect(await ids('--state', 'stuck')).toEqual([])
  })

  it('counts, lists and shows runs for a role that may only select', async () => {
    const input = [
      2n ** 70n,
      new Date(0),
      new Map([[1, 2]]),
      new Map([['键', new Set([3])]]),
      Buffer.from('hi'),
    ]
    const runs = await openRuns(dialect, input)
    const { run, json, ids } = commandsOn(await readerUrl(dialect, runs))

    expect((await json('list')).counts).toEqual([
      { name: 'fulfil', version: 1, unfinished: 2, stuck: 1, overdue: 0, perKey: 0, perSecond: 0 },
      { name: 'fulfil', version: 2, unfinished: 1, stuck: 0, overdue: 1, perKey: 0, perSecond: 0 },
    ])
    expect(await ids()).toEqual(['stuck', 'overdue', 'unread', 'waiting', 'completed'])
    expect(await json('list', '--limit', '2')).toMatchObject({ runs: { length: 2 }, hasMore: true })
    expect(await json('list', '--workflow', 'Fulfil')).toEqual({ counts: [], runs: [], hasMore: false })
    for (const state of ['stuck', 'overdue', 'unread', 'waiting'])
      expect(await ids('--state', state, '--workflow', 'fulfil')).toEqual([state])
    expect(await ids('--state', 'completed')).toEqual(['unread', 'completed'])
    expect(await ids('--state', 'queued')).toEqual(['overdue'])
    expect((await run('list')).stdout).toMatch(
      /^stuck\tfulfil\t1\tstuck\tpaid\t.*\tWORKFLOW_COMPENSATION_FAILED\t0\t-$/m,
    )

    const { stdout } = await run('show', 'stuck')
    expect(stdout).toContain('[1180591620717411303424,"1970-01-01T00:00:00.000Z",[[1,2]],{"键":[3]},"aGk="]')
    expect(stdout).toMatch(
      /the bank is down.*\n2\tstep charge\tcompleted.*\npaid\t\S+\tyes\tfalse\n.*workflow retry stuck/s,
    )
    expect(stdout).not.toContain(':pw')
    const next = {
      stuck: ['retry', 'resolve'],
      overdue: ['cancel'],
      unread: ['resolve'],
      waiting: ['signal', 'cancel'],
      completed: [],
    }
    for (const [id, types] of Object.entries(next))
      expect((await json('show', id)).actions.map(({ type }) => type)).toEqual(types)

    expect(await run('show', 'Stuck')).toMatchObject(failure('WORKFLOW_NOT_FOUND\n  fix'))
    if (dialect !== 'sqlite') expect(await run('retry', 'stuck')).toMatchObject(failure('ENGINE_REFUSED'))

    await runs.query(`update fenbu_workflow set owner = 'a worker' where id = 'waiting'`)
    expect([await ids('--state', 'running'), await ids('--state', 'waiting')]).toEqual([['waiting'], []])
  })

  it('retries, signals and cancels, and a worker continues the runs', async () => {
    const { url, fulfil, work, broken, undone } = await openRuns(dialect)
    const { run, ids } = commandsOn(url)
    broken.clear()

    expect(await run('retry', 'waiting')).toMatchObject(failure('WORKFLOW_NOT_STUCK'))
    expect(await run('retry', 'stuck')).toMatchObject(success('is now compensating'))
    expect(await ids('--state', 'compensating')).toEqual(['stuck'])
    expect(await run('signal', 'waiting', 'paid', '[9007199254740993]')).toMatchObject(success('"paid"'))
    expect(await run('signal', 'waiting', 'paid', '1')).toMatchObject(failure('WORKFLOW_SIGNAL_REUSED'))
    await work()
    expect(await fulfil.result('waiting')).toEqual([9007199254740993n])
    expect([await ids('--state', 'failed'), undone]).toEqual([['stuck'], ['charge', 'reserve']])

    expect(await run('cancel', 'completed')).toMatchObject(failure('WORKFLOW_TOO_LATE'))
    expect(await run('cancel', 'overdue')).toMatchObject(failure('add --yes', EXIT.USAGE))
    expect(await ids('--state', 'cancelled')).toEqual([])
    await run('cancel', 'overdue', '--yes')
    expect(await ids('--state', 'cancelled')).toEqual(['overdue'])
  })

  it('records only the repair that it has shown', async () => {
    const { url, fulfil, work, broken } = await openRuns(dialect)
    const { run } = commandsOn(url)
    const first = await run('resolve', 'stuck')
    expect(first.stdout).toContain('the step "charge" (operation 2) was undone by hand')

    // Before the operator confirms, that compensation succeeds and the next one fails.
    broken.delete('charge')
    await run('retry', 'stuck')
    await work()
    expect(await run('resolve', 'stuck', ...confirmationOf(first))).toMatchObject(
      failure('does not need the repair'),
    )
    const second = await run('resolve', 'stuck', '--yes')
    expect(second).toMatchObject(failure('nothing was recorded', EXIT.USAGE))
    expect(await run('resolve', 'stuck', '--result', '1')).toMatchObject(failure('not stuck at a step'))

    expect(await run('resolve', 'stuck', ...confirmationOf(second))).toMatchObject(
      success('"reserve" (operation 1) was undone'),
    )
    expect(await fulfil.status('stuck')).toMatchObject({
      state: 'failed',
      operations: [{ compensation: 'resolved' }, { compensation: 'done' }, {}],
    })
  })

  it('resolves a step and an unread signal, and asks for the workflow of an ambiguous id', async () => {
    const { url, label, work } = await openRuns(dialect)
    const { run, ids } = commandsOn(url)
    const resolve = async (...args) =>
      run('resolve', ...args, ...confirmationOf(await run('resolve', ...args)))
    await label.start('stuck', 1)
    await work()

    expect(await run('resolve', 'stuck')).toMatchObject(failure('"fulfil", "label"', EXIT.USAGE))
    expect(await resolve('stuck', '--workflow', 'label', '--result', '"L-1"')).toMatchObject(
      success('with the result "L-1"'),
    )
    await work()
    expect(await label.result('stuck')).toBe('L-1')

    expect(await resolve('unread')).toMatchObject(success('("coupon")'))
    expect(await ids('--state', 'unread')).toEqual([])
  })

  it('lists the other runs beside unreadable ones, and does not change those', async () => {
    const { url, query } = await openRuns(dialect)
    const { run, json } = commandsOn(url)
    await query(`update fenbu_workflow set format = 99 where id = 'overdue'`)
    await query(`update fenbu_workflow set record = '{' where id = 'unread'`)
    await query(
      `update fenbu_workflow set record = replace(record, '"input":"', '"input":"wcHB') where id = 'stuck'`,
    )

    expect((await json('list')).runs.map(({ state }) => state)).toEqual([
      ...Array(3).fill('unreadable'),
      'waiting',
      'completed',
    ])
    for (const verb of ['show', 'retry'])
      expect(await run(verb, 'stuck')).toMatchObject(failure('WORKFLOW_RECORD_UNREADABLE'))
    expect((await run('list', '--state', 'stuck')).stdout).toContain('stuck\tfulfil\t1\tunreadable')
  })
})

it.each([
  ['postgres', undefined],
  ['postgres', 'My-1'],
  ['mysql', undefined],
  ['sqlite', undefined],
])(
  'on %s with the schema %s, a role without CREATE runs workflows after fenbu schema migrate',
  async (dialect, schema) => {
    const database = await openPrivateDatabase(dialect)
    const flags = schema ? ['--schema', schema] : []
    const tables = (verb) => fenbu('schema', verb, database.url, '--for', 'workflow', ...flags)
    const open = async (url) => closing(openWorkflows(await openDriver(url), { createTables: false, schema }))

    const missing = await commandsOn(database.url, ...flags).run('list')
    expect(missing).toMatchObject(failure('ENGINE_TABLE_MISSING'))
    expect(missing.stderr.includes('as --schema')).toBe(dialect === 'postgres')
    await expect(open(database.url)).rejects.toMatchObject({
      code: 'ENGINE_TABLE_MISSING',
      message: expect.stringContaining(['--for workflow', ...flags].join(' ')),
    })
    expect(await tables('status')).toMatchObject(failure('CLI_SCHEMA_OUTDATED'))
    expect(await tables('migrate')).toMatchObject(success('fenbu_workflow\tcreated'))

    const url = await restrictedUrl(dialect, database)
    if (schema) {
      const role = new URL(url).username
      await database.query(`grant usage on schema "${schema}" to ${role};
      grant select, insert, update, delete on all tables in schema "${schema}" to ${role}`)
    }
    const workflows = await open(url)
    const double = workflows.define('double', async (flow, value) => {
      await flow.sleep('until it is claimed again', 20)
      return flow.transaction('double', async () => 2 * value)
    })
    await double.start(1, 21)
    expect([await double.result(1), workflows.problems]).toEqual([42, []])
    expect(await commandsOn(url, ...flags).json('show', '1')).toMatchObject({ result: 42 })
  },
)

it('escapes the text of the application, and prints commands that a shell passes on unchanged', async () => {
  const { url, label, work } = await openRuns('sqlite')
  const { run } = commandsOn(url)
  const id = `-'$(echo 键)\x1b[2J\n\u202e`
  await label.start(id, id)
  await work()
  const pasteResolve = ({ stdout }) => {
    const words = /^ {2}fenbu (workflow resolve .*)$/m.exec(stdout)[1]
    return fenbu(
      ...String(execFileSync('sh', ['-c', `printf '%s\\0' ${words}`]))
        .split('\0')
        .slice(0, -1),
    )
  }

  const shown = await run('show', '--', id)
  const confirmed = await pasteResolve(await pasteResolve(shown))
  expect(confirmed).toMatchObject(success('with the result undefined'))
  for (const { stdout } of [shown, confirmed, await run('list')]) {
    expect(stdout).toContain('\\u001b[2J\\n')
    expect(stdout).not.toMatch(/(?![\n\t])[\p{Cc}\p{Cf}]/u)
  }
})

it('refuses bad arguments, and creates no file', async () => {
  const { url } = await openRuns('sqlite')
  for (const [args, message] of [
    [['list', '--state', 'late'], 'Allowed choices'],
    [['list', '--limit', '0'], 'from 1 to 1000'],
    [['list', '--schema', 'fenbu'], 'PostgreSQL only'],
    [['list', '--url', url], 'given twice'],
    [['show', ''], 'OPTION_INVALID'],
    [['signal', 'waiting', 'paid', 'JSON'], 'is not JSON'],
    [['signal', 'waiting', '', '1'], 'OPTION_INVALID'],
    [['resolve', 'stuck', '--result', '{'], '--result is not JSON'],
  ])
    expect(await commandsOn(url).run(...args)).toMatchObject(failure(message, EXIT.USAGE))

  expect(await commandsOn(`${url}2`).run('list')).toMatchObject(failure('does not exist', EXIT.USAGE))
  expect(existsSync(`${url.slice('sqlite:'.length)}2`)).toBe(false)
})
