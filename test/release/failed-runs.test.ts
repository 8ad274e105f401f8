import Libsql from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { HOUR_MS, open, recordWarnings } from '../workflow/setup.ts'
import { releasesWith, unpack } from './fixture-directory.ts'

it.each(releasesWith('failed-runs'))(
  'the failed runs of %s keep their causes and their former parent, and can be restarted',
  async (release) => {
    recordWarnings()
    const { directory, expected } = await unpack(release, 'failed-runs', onTestFinished)
    const db = new Libsql(`${directory}/workflows.db`)
    onTestFinished(() => void db.close())
    const workflows = await open(db)
    await workflows.advance(Date.parse('2090-01-01') - Date.now())

    for (const [name, id, parent] of [
      ['mail', expected.childId, { name: 'digest', id: '1' }],
      ['report', expected.tickId, undefined],
    ]) {
      const runs = workflows.define(name, () => 'sent')
      const status = await runs.status(id)
      expect(status.error.causes).toBe('Error: fetch failed; caused by Error: refused')
      expect(status.parent).toEqual(parent)

      await runs.restart(id)
      expect(await runs.result(id)).toBe('sent')
    }
  },
)

// The errors of its 20 children have 15,000 characters each, which the release could not store in the parent's record.
it('a parent that was too large for 0.4.0 continues with the shortened errors of its children', async () => {
  recordWarnings()
  const { directory } = await unpack('89c729c9', 'oversized-parent', onTestFinished)
  const db = new Libsql(`${directory}/workflows.db`)
  onTestFinished(() => void db.close())
  const workflows = await open(db)
  expect((await workflows.handle('digest').status(1)).problem.code).toBe('WORKFLOW_TOO_LARGE')

  const mail = workflows.define('mail', () => 'sent')
  const digest = workflows.define('digest', async (flow) => {
    const outcomes = await flow.all('mails', mail, Array(20).fill('Ada'))
    return outcomes.filter(({ error }) => error.message.startsWith('down')).length
  })
  await workflows.advance(HOUR_MS)
  expect(await digest.result(1)).toBe(20)
})
