import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'

it.each([{ toFake: ['Date'] }, { shouldAdvanceTime: true }])(
  'retries and delayed messages run with the fake timers %j',
  async (options) => {
    vi.useFakeTimers({ ...options, now: 1_700_000_000_000 })
    onTestFinished(() => vi.useRealTimers())
    const app = await connect('embedded:')
    onTestFinished(() => app.close())
    const [queue, runs] = [app.queue('invoices'), []]

    // `expect.poll` would advance the fake date.
    let finish = () => {}
    const finished = new Promise((resolve) => (finish = resolve))
    const handle = (body, { attempt }) => {
      if (runs.push(`${body} ${attempt}`) === 4) finish()
      if (body === 'failing' && attempt < 3) throw new Error('busy')
    }
    // An early message waits in the consumer for up to a second, and in the broker for longer.
    await queue.consume(handle, { retryDelaysMs: [50, 1_100] })
    await queue.send('failing')
    await queue.send('delayed', { delayMs: 2_000 })
    await finished

    expect(runs.sort()).toEqual(['delayed 1', 'failing 1', 'failing 2', 'failing 3'])
  },
)
