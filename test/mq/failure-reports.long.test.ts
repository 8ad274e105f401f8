import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { gate } from '../rpc/fixture.ts'
import { emittedWarnings } from './emitted-warnings.ts'

async function open(options = {}) {
  const server = await startServer({ only: ['mq'] })
  const mq = connect(server.amqpUrl, options)
  onTestFinished(() => mq.close().then(() => server.close()))
  return { server, mq, warnings: emittedWarnings() }
}

it.each([50, 50_000])(
  'a dead letter has both ends of an error of %i lines, and its warning the stack',
  async (lines) => {
    const { server, mq } = await open()
    function labelOfParcel(): never {
      const message = `Invalid arguments:\n${'sku: 1,\n'.repeat(lines * 4)}for postgres://shop:hunter2@db. Expected a string.`
      throw Object.assign(new TypeError(message), { parameters: ['private'] })
    }
    await mq.queue('jobs').consume(labelOfParcel, { retryDelaysMs: [] })
    await mq.queue('jobs').send(1)
    await server.settle({ timeoutMs: 30_000 })

    const [{ error }] = await mq.queue('jobs').deadLetters()
    const [[, { detail }]] = vi.mocked(process.emitWarning).mock.calls
    expect(error).toMatch(/^TypeError: Invalid arguments.*\.\.\..*Expected a string\.$/)
    expect(error.length).toBeLessThanOrEqual(1_000)
    expect(detail).toMatch(/Expected a string\.\n +at labelOfParcel/)
    expect(error + detail).not.toMatch(/hunter2|private/)
  },
)

it('the warning of a dead letter has the stack of a cause', async () => {
  const { server, mq } = await open()
  const cause = (function addressOfCustomer() {
    return new Error('no address')
  })()
  await mq
    .queue('jobs')
    .consume(() => Promise.reject(new Error('no label', { cause })), { retryDelaysMs: [] })
  await mq.queue('jobs').send(1)
  await server.settle({ timeoutMs: 30_000 })

  expect(vi.mocked(process.emitWarning).mock.calls[0][1].detail).toMatch(
    /in its cause:\n +at addressOfCustomer/,
  )
})

it('a handler that outlasts the drain is reported with drainTimeoutMs', async () => {
  const { mq, warnings } = await open({ drainTimeoutMs: 20 })
  const started = gate()
  await mq.queue('exports').send(1)
  await mq.queue('exports').consume(() => new Promise(started.open))
  await started.opened

  await mq.close()
  expect(warnings).toEqual([
    { type: 'FenbuDrain', problem: expect.stringMatching(/20 ms.*delivered again: raise drainTimeoutMs/) },
  ])
})

it('a declaration behind a blocked publish names the alarm, and no node', async () => {
  const { server, mq } = await open()
  await mq.queue('jobs').send(1)
  server.faults.blockPublishers('low on memory')
  const sending = Promise.all(['jobs', 'emails'].map((name) => mq.queue(name).send(2)))

  await expect
    .poll(() => mq.status.sending.problem)
    .toMatch(/"emails"; it has blocked publishers \(low on memory\)/)
  server.faults.unblockPublishers()
  await sending
})
