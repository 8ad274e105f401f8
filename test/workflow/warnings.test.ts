import { expect, it } from 'vitest'
import { Declined, open, recordWarnings } from './setup.ts'

const down = () => Promise.reject(new Error('down'))

/** Returns a function that lists the warnings with a text. */
function watchWarnings() {
  const { mock } = recordWarnings()
  return (text) => mock.calls.map(([message]) => message).filter((message) => message.includes(text))
}

it('without a logger, unexpected failures are warnings, at a limited rate for each workflow', async () => {
  const warningsWith = watchWarnings()
  const workflows = await open()
  const mail = workflows.define('mail', down)
  await workflows.define('digest', (flow) => flow.all('mails', mail, Array(12)).then(down)).start(1)
  await workflows.define('order', () => Promise.reject(Declined('no'))).start(1)
  await workflows.advance(0)

  const counts = ['mail', 'digest', 'order'].map((name) => warningsWith(`"${name}" has failed`).length)
  expect(counts).toEqual([10, 1, 0])
})

it('the warning of a failure has the stack and the cause of its error, and no other property', async () => {
  const warning = recordWarnings()
  const workflows = await open()
  const error = Object.assign(new Error('down', { cause: 'refused' }), { parameters: ['card'], data: 'card' })
  await workflows.define('order', () => Promise.reject(error)).start(1)
  await workflows.advance(0)

  const [, { detail }] = warning.mock.lastCall
  expect(detail).toMatch(/down.*refused.*warnings\.test/s)
  expect(detail).not.toContain("'card'")
})

it('a restart warns if it replays failed outcomes of flow.all', async () => {
  const warningsWith = watchWarnings()
  const workflows = await open()
  const part = workflows.define('part', (_, fails) => fails && down())
  const nightly = workflows.define('nightly', (flow, parts) => flow.all('parts', part, parts).then(down))
  await nightly.start(1, [false])
  await nightly.start(2, [false, true])
  await workflows.advance(0)

  for (const id of [1, 2]) await nightly.restart(id)
  expect(warningsWith('do not run again')).toEqual([expect.stringMatching(/run "2".*"parts" \(1 of "part"/)])
})

it('retry causes a warning when a function without steps fails unexpectedly', async () => {
  const warningsWith = watchWarnings()
  const workflows = await open()
  const retry = { attempts: 1 }
  await workflows.define('plain', down, { retry }).start(1)
  await workflows.schedule('job', '0 0 29 2 *', down, { retry, catchUpMs: 0 }).trigger()
  await workflows.define('without retry', down).start(1)
  await workflows.define('with a step', (flow) => flow.step('send', down), { retry }).start(1)
  await workflows.define('with a wait', (flow) => flow.sleep('pause', 0).then(down), { retry }).start(1)
  await workflows.define('declared', () => Promise.reject(Declined('no')), { retry }).start(1)
  await workflows.advance(0)

  const names = warningsWith('flow.step').map((message) => /of "(.*?)"/.exec(message)[1])
  expect(names.sort()).toEqual(['job', 'plain'])
})
