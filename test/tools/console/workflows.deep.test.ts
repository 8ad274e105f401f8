// Further stories of workflows in Chromium. page.interop.test.ts has their actions and their hidden values.
import { expect, it } from 'vitest'
import { launchChromium } from '../../pages/chromium.ts'
import { closing } from '../../sql/clients/databases.ts'
import { EXIT, fenbu } from '../cli/command-line.ts'
import { openFailures, openRuns } from '../workflow-runs.ts'
import { startConsole } from './client.ts'
import { button, followProblem, link, MARKUP, row, showValue, visit } from './page.ts'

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
