// The MySQL case uses sharedMariaDb, so the deep run repeats this file on MySQL.
import { expect, it } from 'vitest'
import { launchChromium } from '../../pages/chromium.ts'
import { closing, openDatabase } from '../../sql/clients/databases.ts'
import { open } from '../../workflow/setup.ts'
import { fenbu } from '../cli/command-line.ts'
import { openDriver, openRuns, readerUrl } from '../workflow-runs.ts'
import { startConsole } from './client.ts'
import { link, showValue, visit } from './page.ts'

it.each(['postgres', 'mysql', 'sqlite'])(
  'on %s, a role that may only select sees runs without their secrets',
  async (dialect) => {
    const runs = await openRuns(dialect, {
      login: new Map([['password', 'hunter2']]),
      filler: '键'.repeat(30_000),
    })
    const unused = await openDatabase(dialect)
    const { view, problems } = await startConsole([
      '--database',
      `shop=${await readerUrl(dialect, runs)}`,
      '--database',
      `unused=${unused.url}`,
    ])
    const kinds = ['stuck', 'overdue', 'unread']

    expect(await problems()).toMatchObject(
      kinds.map((id) => ({
        code: `run-${id}`,
        link: { view: 'run', id, workflow: 'fulfil', database: 'shop' },
      })),
    )
    expect(await view('workflows')).toMatchObject({
      runs: { total: 3 },
      unlisted: 0,
      counts: [
        { version: 1, unfinished: 2 },
        { version: 2, overdue: 1 },
      ],
    })
    expect(await view('schedules')).toEqual({ items: [] })
    for (const id of kinds) {
      expect((await view('runs', { workflow: 'fulfil', state: id })).items).toMatchObject([
        { runs: [{ id }] },
      ])
      const { items } = await view('run', { id })
      expect(items).toMatchObject([{ attention: id, input: { isCut: true, hasHidden: true } }])
      expect(JSON.stringify(items)).not.toMatch(/hunter2|:pw/)
    }
    const [at, deadline] = [new Date('2090-01-01'), new Date('2091-01-01')]
    await runs.fulfil.start('later', undefined, { at, deadline, priority: 4 })
    expect((await view('run', { id: 'later' })).items).toMatchObject([
      { isDelayed: true, priority: 4, delayedUntilMs: at.getTime(), deadlineMs: deadline.getTime() },
    ])
    for (const id of ['unknown', '', '\0', 'x'.repeat(801)])
      expect(await view('run', { id })).toEqual({ items: [] })
    expect(await view('run', { id: 'stuck', database: 'other' })).toMatchObject({ code: 'INSPECT_NOT_FOUND' })
  },
)

it('reports many runs as one problem, beside an unreadable run and a database without the table', async () => {
  const { url, query, removed } = await openRuns('sqlite')
  for (let id = 0; id < 11; id++) await removed.start(id, id)
  await query('update fenbu_workflow set due_ms = 0 where version = 2')
  await query(`update fenbu_workflow set record = '' where id = 'stuck'`)
  const empty = await openDatabase('sqlite')
  const { view, problems } = await startConsole(['--workflows', url, '--workflows', `empty=${empty.url}`])

  const failure = { code: 'ENGINE_TABLE_MISSING', message: expect.stringMatching(/^empty: /) }
  expect(await problems()).toMatchObject([
    { code: 'source-down', failure },
    { code: 'run-stuck', error: expect.stringContaining('WORKFLOW_RECORD_UNREADABLE') },
    { code: 'run-overdue', count: 12, link: { view: 'workflows' } },
    { code: 'run-unread' },
  ])
  expect(await view('workflows')).toMatchObject({ runs: { total: 12 }, unlisted: 2, failure })
  expect(await view('run', { id: 'stuck' })).toMatchObject({ items: [{ state: 'unreadable' }], failure })
  expect(await empty.query('select name from sqlite_schema')).toEqual([])
})

it('in Chromium and the command line, a parent and its child lead to each other, and progress and keys are shown', async () => {
  const { url } = await openDatabase('sqlite')
  const workflows = await open(await openDriver(url))
  const action = ({ progress }) => {
    progress({ rows: 7, token: 'secret' })
    throw new Error('down')
  }
  const child = workflows.define('part', (flow) =>
    flow.step('copy', action, { retry: { delayMs: 3_600_000 } }),
  )
  const parent = workflows.define('import', (flow) => flow.call('first', child))
  await parent.start('whole')
  await workflows.advance(0)
  await workflows.close()
  const [id] = (await parent.status('whole')).operations[0].children.ids

  for (const key of ['one', 'two'])
    await fenbu('workflow', 'signal', 'whole', 'more', '1', '--key', key, '--url', url)
  expect((await fenbu('workflow', 'show', 'whole', '--url', url)).stdout).toContain(`${id} of part`)
  expect((await fenbu('workflow', 'show', id, '--url', url)).stdout).toMatch(/whole of import.*"rows":7/s)

  const served = await startConsole(['--workflows', url])
  const page = await visit(await closing(launchChromium()), served.link)
  await page.goto(`${served.origin}/workflows?id=whole`)
  await link(page, id).click()
  await page.getByText('Parent run').waitFor()
  await showValue(page)
  await page.getByText('{"rows":7,"token":"***"}').waitFor()
  await link(page, 'whole').click()
  await page.getByText('two', { exact: true }).waitFor()
})
