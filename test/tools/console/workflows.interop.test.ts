// The MySQL case uses sharedMariaDb, so the deep run repeats this file on MySQL.
import { expect, it } from 'vitest'
import { launchChromium } from '../../pages/chromium.ts'
import { closing, openDatabase } from '../../sql/clients/databases.ts'
import { open } from '../../workflow/setup.ts'
import { EXIT, fenbu } from '../cli/command-line.ts'
import { openDriver, openFailures, openRuns, readerUrl } from '../workflow-runs.ts'
import { startConsole } from './client.ts'
import { button, followProblem, link, MARKUP, row, showValue, visit } from './page.ts'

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

it('in Chromium, the overview leads to a stuck run and its command, and the keyboard finds a run by its id', async () => {
  const { url, fulfil, label, work } = await openRuns('sqlite', { note: MARKUP, password: 'hunter2' })
  await fulfil.start(MARKUP, 1)
  await label.start(MARKUP, 2)
  await work()
  const served = await startConsole(['--workflows', `shop=${url}`])
  const page = await visit(await closing(launchChromium()), served.link, {
    permissions: ['clipboard-read', 'clipboard-write'],
  })

  await followProblem(page, 'Run stuck', 'the bank is down')
  await showValue(page)
  await showValue(row(page, 'charge'))
  await page.getByText(`"note": "${MARKUP}", "password": "***"`).waitFor()
  await row(page, 'charge').getByText('{"receipt":"charge","token":"***"}').waitFor()
  await button(page.getByRole('figure').filter({ hasText: 'workflow retry' }), 'Copy').click()
  await button(page, 'Copied').waitFor()
  const command = await page.evaluate(() => navigator.clipboard.readText())
  expect((await fenbu(...command.split(' ').slice(1))).exitCode).toBe(EXIT.OK)
  await page.getByText('Compensating').waitFor()

  await page.keyboard.press('7')
  await page.getByText('Unfinished runs by version').waitFor()
  await page.keyboard.press('/')
  await page.keyboard.type('unknown\n')
  await page.getByText('No run has this id.').waitFor()
  await page.getByLabel('Run id').fill(MARKUP)
  await button(page, 'Find run').click()
  await link(row(page, 'label'), MARKUP).click()
  await page.getByText('Timeline').waitFor()
  expect(await page.locator('main img').count()).toBe(0)

  await button(page, '中文').click()
  await page.reload()
  await row(page, 'print').getByText('步骤').waitFor()
})

it('in Chromium, an operator finds the failures, restarts a run and triggers a job', async () => {
  const { url, notify } = await openFailures('postgres')
  const served = await startConsole(['--write', '--workflows', `shop=${url}`])
  const page = await visit(await closing(launchChromium()), served.link)
  await row(page, 'Scheduled job failed').getByText('costumer').waitFor()

  await followProblem(page, 'Run failed', 'A-1')
  await button(page, 'Restart…').click()
  await button(page, 'Restart').click()
  await page.getByText('The run was restarted.').waitFor()
  await notify.result('A-1')
  await button(page, 'Close').click()

  await page.keyboard.press('7')
  await link(page, 'Runs').click()
  await page.getByRole('combobox', { name: 'Workflow' }).selectOption('notify')
  await page.getByRole('combobox', { name: 'State' }).selectOption('completed')
  await expect.poll(() => page.getByRole('table').getByRole('link').allTextContents()).toEqual(['A-1'])

  await link(page, 'Schedules').click()
  await button(page, 'Run now…').click()
  await button(page, 'Run now').click()
  await page.getByText('The tick was started').waitFor()
  await expect.poll(async () => (await served.problems()).map(({ id }) => id)).toEqual(['A-2', 'refunded'])
  expect(await served.act('restart', { database: 'shop', workflow: 'notify', id: 'refunded' })).toMatchObject(
    { code: 'WORKFLOW_NOT_RESTARTABLE' },
  )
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
